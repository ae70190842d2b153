// The table of the busiest keys.

const mostKeys = 32;
// The order of the rows changes only when the reader asks for it.
const keyTable = {rows: fewRows, keys: [], kind: 'all'};

const nameOf = key => key.rule + ' ' + key.key;
const loadOf = key => (keyTable.kind === 'all' ? key.admittedPerSecond : 0) + key.refusedPerSecond;

// Why nobody can say how many tokens a key has. Without its owner, the other nodes report old figures or a full bucket.
function doubtAbout(key) {
  if (outage) return 'There is no live data.';
  if (isDown()) return 'The cluster is down.';
  if (key.owner === null) return 'The key has no owner at the moment.';
  return isUp(key.owner) && traffic?.nodes.includes(key.owner) ? '' : `Its owner, node ${key.owner}, does not answer.`;
}

// Updates the rows of the busiest keys. A key keeps its row until another one is twice as busy.
function placeKeys() {
  const current = new Map(traffic.keys.toSorted((a, b) => loadOf(b) - loadOf(a)).map(key => [nameOf(key), key]));
  for (const row of keyTable.keys) {
    row.now = current.get(nameOf(row));
    row.load = 0.8 * row.load + 0.2 * (row.now ? loadOf(row.now) : 0);
    current.delete(nameOf(row));
  }
  const inUse = $('keys').querySelector('tr:hover, tr:focus-within')?.dataset.name;
  for (const key of current.values()) {
    const row = {rule: key.rule, key: key.key, now: key, load: loadOf(key)};
    if (row.load === 0) break;
    if (keyTable.keys.length < keyTable.rows) {
      keyTable.keys.push(row);
      continue;
    }
    const [quietest] = keyTable.keys.filter(other => nameOf(other) !== inUse).sort((a, b) => a.load - b.load);
    if (row.load > 2 * quietest.load + 0.5) keyTable.keys[keyTable.keys.indexOf(quietest)] = row;
  }
}

function showKeys() {
  // While the reader types a key, the table moves up and has the busy keys that contain it.
  const filter = typedKey();
  const rows = !filter ? keyTable.keys : (traffic?.keys ?? []).filter(key => key.key.includes(filter))
    .map(key => ({...key, now: key})).sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
  list($('keys'), rows, nameOf, ({rule, key}) => {
    const name = Object.assign(link(shownKey(key), placeOfKey(key, rule)), {title: shownKey(key)});
    return make('tr', '', make('td', '', name, make('span', 'note', rule)), make('td'), make('td'),
      make('td', 'n', make('span', '', make('span'), make('span', 'note of')), make('div', 'bar', make('div'))));
  }, (row, {now}) => {
    const [, spent, refused, left] = row.children, [text, bar] = left.children;
    // A key that has left a full list may still have requests.
    const rate = field => outage ? undefined : now?.[field] ?? (traffic.keys.length < mostKeys ? 0 : undefined);
    setRate(spent, rate('admittedPerSecond'));
    setRate(refused, rate('refusedPerSecond'), 'refused');
    // Requests that fail do not make a key busy.
    const isIdle = !now && !outage && !isDown();
    left.title = isIdle ? 'The key is no longer busy. Select it to look it up.' : doubtAbout(now);
    const isKnown = !left.title;
    text.className = isKnown ? '' : 'unknown';
    set(text.firstChild, isKnown ? count(Math.max(0, now.tokens)) : isIdle ? 'not busy' : 'unknown');
    set(text.lastChild, isKnown ? ' of ' + count(now.limit) : '');
    fillBar(bar, isKnown ? now.tokens / now.limit : 0);
  });
  $('all').classList.toggle('searching', Boolean(filter));
  $('no-keys').hidden = rows.length > 0;
  put('no-keys', outage || !traffic ? 'Unknown.' : filter ? `No busy key contains “${shown(filter)}”. `
    + '“Look up” finds quiet keys too.'
    : `No key has ${keyTable.kind === 'all' ? 'had a request' : 'been refused'} in the last second.`);
  $('key-kinds').hidden = Boolean(filter);
  for (const button of $('key-kinds').children) button.ariaPressed = String(button.value === keyTable.kind);
  $('sort-keys').hidden = Boolean(filter) || rows.length < 2;
  $('more-keys').hidden = Boolean(filter) || rows.length < fewRows;
  put('more-keys', keyTable.rows === fewRows ? 'Show more' : 'Show fewer');
}

function sortKeys() {
  keyTable.keys = [];
  if (traffic) placeKeys();
}

on('sort-keys', 'click', sortKeys);
on('key-kinds', 'click', ({target}) => {
  keyTable.kind = target.value ?? keyTable.kind;
  sortKeys();
});
on('more-keys', 'click', () => {
  keyTable.rows = keyTable.rows === fewRows ? mostKeys : fewRows;
  sortKeys();
});
