// The list of a rule's keys, and the download of their usage.

// The node's pages come in no order. So the list reads them all, and keeps the first keys of the chosen order. After
// many pages, it asks before it reads on.
const listedRows = 50, keptKeys = 1000, pagesAtOnce = 100;
const incomplete = ' Keys from an earlier release are missing until their next request.';

// The list that is open: {rule, prefix, only, sort}, as in its link, and what has been read of it.
let found;

// The figure by which each order ranks a key, the greatest first. Keys with the same figure go by their names.
const orders = {
  used: status => quotasOf(status)[0]?.used ?? -1,
  percent: status => Math.max(-1, ...quotasOf(status).map(quota => quota.usedPercent ?? -1)),
  name: () => 0,
};
const byName = new Intl.Collator('en', {numeric: true}).compare;

// Opens a list with the parameters of its link. Without them, it closes the open one.
function openList(query) {
  found = query && {rule: query.get('list'), prefix: fromAddress(query, 'prefix') ?? '', only: query.get('only') ?? '',
    sort: Object.hasOwn(orders, query.get('sort')) ? query.get('sort') : 'used', keys: [], rows: listedRows, next: ''};
}

async function readKeys() {
  const search = found, {rule, prefix, only, sort} = search;
  const query = new URLSearchParams({prefix, top: keptKeys, ...sort !== 'name' && {sort}});
  if (only) query.set(...only.split('=', 2));
  Object.assign(search, {isReading: true, error: undefined});
  try {
    for (let pages = 0; pages < pagesAtOnce && search.next !== null && search === found; pages++) {
      const response = await call(`/v1/rules/${rule}/keys?${query}&after=${search.next}`), page = await response.json();
      const keys = [...search.keys, ...page.keys.map(status => ({...status, rank: orders[sort](status)}))];
      search.keys = keys.sort((a, b) => b.rank - a.rank || byName(a.key, b.key)).slice(0, keptKeys);
      Object.assign(search, {next: page.next, progress: progressOf(response)});
      search.isIncomplete ||= page.incomplete;
      show();
    }
  } catch (error) {
    search.error = error;
  }
  search.isReading = false;
  show();
}

const progressOf = response => Math.floor(100 * response.headers.get('Millrace-Progress')) + ' %';

// Gives the form the values of the link, and begins to read.
function startList() {
  found.isStarted = true;
  found.rule ||= rulesOfKeys()[0]?.name;
  const rule = ruleNamed(found.rule), only = [['All', ''], ['At 80 % or more', 'above=80'],
    ['At 100 % or more', 'above=100'], ['Blocked', 'blocked=true'],
    ...Object.keys(rule?.plans ?? {}).map(name => ['Plan ' + name, 'plan=' + name])];
  offer($('find-rule'), rulesOfKeys().map(rule => [rule.name]));
  offer($('find-only'), only);
  if (!only.some(([, value]) => value === found.only)) found.only = '';
  for (const name of ['rule', 'prefix', 'only', 'sort']) $('find-' + name).value = found[name] ?? '';
  const periods = periodsOf(rule ?? {});
  offer($('export-per'), [...periods.map(per => [sentence(period(per)), per]), ['All periods', 'all']]);
  $('export-per').parentNode.hidden = periods.length < 2;
  put('export-result', '');
  $('export-details').hidden = !rule;
  if (rule) readKeys();
  else found.error = new Error(found.rule ? `there is no rule '${found.rule}'` : 'no rule has a rate or a quota');
}

function rowOfKey(status) {
  const quotas = quotasOf(status), bar = make('div', 'bar', make('div'));
  // The row shows the quota by which the key is ranked.
  const quota = found.sort === 'percent' && quotas.find(quota => quota.usedPercent === status.rank) || quotas[0];
  const notes = [status.blockedUntil && 'blocked', status.plan && 'plan ' + status.plan,
    status.until && 'until ' + dayAndClock(status.until, zoneOf(ruleNamed(found.rule) ?? {}, status)),
    status.quota && 'its own quota', status.credits && plural(status.credits, 'credit'),
    status.overage && exact(status.overage) + ' overage'];
  if (quota) fillBar(bar, shareOf(quota), toneOf(quota));
  return make('tr', '',
    make('td', '', link(shownKey(status.key), placeOfKey(status.key, found.rule)),
      make('span', 'note', notes.filter(Boolean).join(', '))),
    make('td', 'n', ...!quota ? ['–'] : [exact(quota.used),
      make('span', 'note', `of ${count(quota.tokens)} per\u00a0${period(quota.per)}`)]),
    make('td', 'n', ...quota?.usedPercent === undefined ? ['–'] : [quota.usedPercent + ' %', bar]));
}

function extentOfList({keys, rows, next, progress, isReading}) {
  if (isReading) return 'Searching … ' + (progress ?? '');
  if (next !== null) return `These are the first among ${progress} of the rule’s keys.`;
  if (keys.length === 0) return 'No such key has usage of a quota, a plan, a block or terms.';
  const all = plural(keys.length, 'key') + (keys.length === keptKeys ? ' or more' : '');
  return rows < keys.length || keys.length === keptKeys ? `The first ${exact(rows)} of ${all}.` : all + '.';
}

function showKeyList() {
  if (!rules) return;
  if (!found.isStarted) startList();
  const {keys, rows, error} = found;
  $('found-table').hidden = keys.length === 0;
  list($('found'), keys.slice(0, rows), status => JSON.stringify([found.rule, status]), rowOfKey);
  if (error) put('find-result', failure(error), 'wrong');
  else put('find-result', extentOfList(found) + (found.isIncomplete ? incomplete : ''), 'note');
  $('find-more').hidden = keys.length <= rows;
  $('find-on').hidden = found.isReading || !found.next;
}

// Saves a file only if all pages have arrived.
async function downloadUsage() {
  const {rule} = found, which = $('export-window').value, since = $('export-since').value;
  const query = new URLSearchParams({format: 'spreadsheet', top: 5000, per: $('export-per').value,
    partial: $('export-partial').value, ...which === 'since' ? {since} : {window: which}});
  // Without this mark, Excel does not read UTF-8.
  const parts = ['\ufeff'];
  let next = '', isIncomplete, restored, missingUntil = '';
  $('download').disabled = true;
  try {
    do {
      const response = await call(`/v1/rules/${rule}/usage?${query}&after=${next}`);
      parts.push(await response.blob());
      next = response.headers.get('Millrace-Next');
      isIncomplete ||= response.headers.has('Millrace-Incomplete');
      missingUntil = [missingUntil, response.headers.get('Millrace-Missing-Until') ?? ''].sort()[1];
      restored ??= response.headers.get('Millrace-Restored')?.split('/').map(time => dayAndClock(time, 'UTC'));
      put('export-result', 'Reading … ' + progressOf(response), 'note');
    } while (next);
    const file = link('', URL.createObjectURL(new Blob(parts, {type: 'text/csv'})));
    file.download = `usage-${rule}-${which === 'since' ? 'since-' + since : which}.csv`;
    file.click();
    setTimeout(() => URL.revokeObjectURL(file.href), 60000);
    const warning = (isIncomplete ? incomplete : '')
      + (restored ? ` The cluster was restored, so calls from ${restored[0]} to ${restored[1]} are missing.` : '')
      + (missingUntil && ` Windows that ended up to ${dayAndClock(missingUntil, 'UTC')} may be missing.`);
    put('export-result', `Saved as ${file.download}.` + warning, warning ? 'wrong' : 'note');
  } catch (error) {
    put('export-result', 'Nothing was saved: ' + shown(error.message), 'wrong');
  }
  $('download').disabled = false;
}

function listAgain() {
  const value = name => $('find-' + name).value, prefix = trimmed(value('prefix'));
  keepFromAddress(prefix);
  history.replaceState(null, '', '#' + new URLSearchParams(
    {list: value('rule'), ...inAddress('prefix', prefix), only: value('only'), sort: value('sort')}));
  route();
}

on('find', 'submit', listAgain);
on('find', 'change', ({target}) => target.tagName === 'SELECT' && listAgain());
on('find-more', 'click', () => found.rows = Math.min(keptKeys, 2 * found.rows));
on('find-on', 'click', readKeys);
on('export-window', 'change', ({target}) => {
  $('export-since').parentNode.hidden = $('export-since').disabled = target.value !== 'since';
});
on('export', 'submit', downloadUsage);
