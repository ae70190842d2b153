// Who holds the slots of a key, and who waits for one.

const nameOfParty = client => client === '' ? 'Callers without a name'
  : client === undefined ? 'A name that no node remembers' : shown(client);

function showSlots(status) {
  $('slots-card').hidden = !status?.slots;
  if (!status?.slots) return;
  const {limit, held, waiting, parties} = status.slots;
  put('slots-held', `${exact(held)} of ${exact(limit)} held`);
  put('slots-waiting', waiting > 0 ? exact(waiting) + ' waiting' : '');
  fillBar($('slots-bar'), held / limit, held >= limit ? 'errors' : '');
  const others = [held - sum(parties, party => party.held), waiting - sum(parties, party => party.waiting)];
  const rows = [...parties.map(party => [nameOfParty(party.client), party.held, party.waiting]),
    ...others.some(Boolean) ? [['Others', ...others]] : []];
  $('parties').parentNode.hidden = rows.length === 0;
  // Two parties can look alike, so the rows go by their place.
  list($('parties'), [...rows.keys()], String,
    () => make('tr', '', make('td', '', make('span')), make('td', 'n'), make('td', 'n')), (row, i) => {
      const [name, ...figures] = rows[i];
      set(row.firstChild.firstChild, name);
      figures.forEach((figure, column) => set(row.children[column + 1], exact(figure)));
    });
}
