// The cluster's health, and its nodes.

function showHealth({state, title, summary = '', problems = []}) {
  const isNew = $('health').className !== state || $('icon').href === 'data:,';
  $('health').className = state;
  put('mark', {healthy: '✓', down: '✕', diverged: '✕', unknown: '?'}[state] ?? '!');
  put('title', title);
  put('summary', summary);
  list($('problems'), problems, text => text, text => make('li', '', shown(text)));
  put('source', cluster ? `${state === 'unknown' ? 'last seen' : 'live'} from node ${cluster.node}` : '');
  if (!isNew) return;
  // A tab in the background shows the state too.
  const pen = Object.assign(make('canvas'), {width: 32, height: 32}).getContext('2d');
  pen.fillStyle = {healthy: '#1f9d55', down: '#d92128', diverged: '#d92128', unknown: '#8a93a0'}[state] ?? '#f0a500';
  pen.arc(16, 16, 14, 0, 2 * Math.PI);
  pen.fill();
  $('icon').href = pen.canvas.toDataURL();
}

const isUp = node => cluster.members.some(member => member.id === node && member.reachable);
const isDown = () => cluster.condition.state === 'down';

function stateOf(member) {
  if (outage) return ['Unknown', ''];
  if (!member.reachable) return member.state === 'expected' ? ['Expected', 'ill'] : ['✕ Down', 'dead'];
  if (member.state !== 'voter') return [sentence(member.state), 'ill'];
  return member.problem ? ['Not ready', 'ill'] : ['✓ Up', 'up'];
}

function showNodes() {
  const owned = node => cluster.ranges.filter(range => range.owner === node).length;
  list($('members'), cluster.members, member => String(member.id), () => make('tr', '',
    make('td', '', make('span'), make('span', 'note')), make('td', '', make('span', 'state')),
    make('td', '', make('span')), make('td', 'n'),
  ), (row, member) => {
    const [name, state, version, share] = row.children;
    const [text, tone] = stateOf(member);
    row.className = tone;
    const leads = member.id === cluster.leader && member.reachable && !outage;
    set(name.firstChild, `Node ${member.id}${leads ? ', leader' : ''}`);
    set(name.lastChild, name.title = shown(member.address));
    set(state.firstChild, text);
    set(version.firstChild, shown(member.version ?? 'unknown'), member.version ? '' : 'unknown');
    if (outage) setRate(share);
    else set(share, isDown() ? '–' : percent(owned(member.id), cluster.ranges.length), 'n');
  });
  list($('ranges'), cluster.ranges, range => String(range.id), () => make('span'), (cell, range) => {
    set(cell, outage ? '?' : String(range.owner ?? '–'), outage || isUp(range.owner) && !isDown() ? '' : 'dead');
    cell.title = 'Range ' + range.id;
  });
  $('ranges').setAttribute('aria-label', cluster.members.map(({id}) => `node ${id} owns ${owned(id)}`).join(', ')
    + `, nobody owns ${owned(null)} of the key ranges`);
  const used = cluster.members.flatMap(member => member.keyBudgetUsed ?? []);
  put('key-memory', outage || !used.length ? '?' : Math.round(100 * Math.max(...used)) + ' %');
  put('term', outage ? '?' : String(cluster.term));
  $('journal').hidden = !cluster.journal;
  if (cluster.journal) put('journal-state', outage ? 'unknown' : backlogOf(cluster.journal));
}

// How far the journal's readers are behind, and how long the outbox lasts.
function backlogOf({waitingLines, readers, outboxUsed, secondsLeft, whenFull, droppedLines}) {
  const behind = readers.filter(({waiting}) => waiting > 0).map(({name, waiting, oldestAgeMs}) =>
    `the reader ${name} is ${plural(waiting, 'line')} and ${span(oldestAgeMs)} behind`);
  const backlog = behind.length > 0 ? behind.join(', and ')
    : waitingLines > 0 ? `it has ${plural(waitingLines, 'line')}, and no reader` : 'no line waits';
  const effect = whenFull === 'refuse' ? 'new calls are refused' : 'its oldest lines are dropped';
  const outbox = outboxUsed >= 1 ? ` The outbox is full, so ${effect}.`
    : outboxUsed > 0 ? ` The outbox is ${Math.round(100 * outboxUsed)}\u00a0% full. If no line is freed, ${effect}`
      + ` in ${span(1000 * secondsLeft)}.` : '';
  return `${backlog}.${outbox}`
    + (droppedLines > 0 ? ` A full outbox has dropped ${plural(droppedLines, 'line')} so far.` : '');
}
