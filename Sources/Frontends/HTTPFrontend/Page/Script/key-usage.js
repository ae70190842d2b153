// A key's past usage, as a chart and a table.

// A short name for a window, such as "Feb", "Feb 20" or "09:15".
function labelOf({start, end, per}, zone) {
  if (lengthOf(per) < lengthOf('day')) return inZone(start, zone, {hour: '2-digit', minute: '2-digit'});
  // The middle of a day has the day's date, even if the key had another time zone then.
  const time = per === 'day' ? (Date.parse(start) + Date.parse(end)) / 2 : start;
  if (per === 'year') return inZone(time, zone, {month: 'short', year: 'numeric'});
  const isWholeMonth = per === 'month' && dayOfMonth(start, zone) === 1;
  return inZone(time, zone, {month: 'short', day: isWholeMonth ? undefined : 'numeric'});
}

const rangeOf = (row, zone) => [dayAndClock(row.start, zone), 'to ' + dayAndClock(row.end, zone)];

// The parts of a row's usage that its quota has not paid for.
const unpaidOf = ({fromCredits, overage}) =>
  [fromCredits > 0 && exact(fromCredits) + ' credits', overage > 0 && exact(overage) + ' overage'].filter(Boolean);

// The bar of one window, which has a row for each plan that has counted in it.
function barOf(rows, zone, now) {
  const last = rows.at(-1), [start, end] = [last.start, last.end].map(Date.parse);
  const [value, credits, overage] = ['used', 'fromCredits', 'overage'].map(name => sum(rows, row => row[name]));
  const used = exact(value) + (last.limit === null ? '' : ' of ' + exact(last.limit)) + ' used';
  const plans = rows.length === 1 ? [last.plan && 'Plan ' + last.plan]
    : rows.map(row => `${exact(row.used)} under ${planName(row.plan)}`);
  return {start, end, value, parts: {credits, overage}, limit: last.limit ?? 0, isOpen: end > now,
    label: labelOf(last, zone), tip: [...rangeOf(last, zone), used + (end > now ? ' so far' : ''),
      credits > 0 && `${exact(credits)} from credits`, overage > 0 && `${exact(overage)} overage`, ...plans]};
}

// The cluster's time, by which windows end. The reader's clock may differ.
function clusterTime(status) {
  const quota = quotasOf(status).find(quota => quota.resetsAt);
  return quota ? Date.parse(quota.resetsAt) - quota.resetAfterMs : Date.now();
}

function showUsage() {
  const {usage: answers = [], status} = followed, periods = answers.map(({per}) => per), zone = followedZone();
  $('usage-card').hidden = answers.length === 0;
  if (answers.length === 0) return;
  const chosen = [followed.period, quotasOf(status)[0]?.per, periods[0]].find(per => periods.includes(per));
  const {usage: rows = [], missingUntil, reason} = answers[periods.indexOf(chosen)];
  list($('periods'), periods, per => per, per => Object.assign(make('button', '', 'By ' + period(per)), {value: per}),
    (button, per) => button.ariaPressed = String(per === chosen));
  const now = clusterTime(status), windows = new Map();
  for (const row of rows) windows.set(row.start, [...windows.get(row.start) ?? [], row]);
  const bars = [...windows.values()].map(rows => barOf(rows, zone, now));
  $('usage-figures').hidden = rows.length === 0;
  drawBars($('usage-chart'), bars, now);
  for (const part of ['credits', 'overage', 'quota', 'open']) {
    $('legend-' + part).hidden = !$('usage-chart').querySelector('.' + part);
  }
  list($('usage'), rows.toReversed(), row => zone + JSON.stringify(row), row => make('tr', '',
    make('td', '', ...rangeOf(row, zone).map((text, i) => make('span', i ? 'note' : '', text))),
    make('td', 'n', exact(row.used), make('span', 'note', unpaidOf(row).join(', '))),
    make('td', 'n', row.limit === null ? '–' : exact(row.limit), make('span', 'note', row.plan ?? ''))));
  put('usage-note', reason ? `The usage could not be read: ${shown(reason)}.`
    : (rows.length === 0 ? 'No usage is kept for this key. ' : '')
      + (missingUntil ? `Usage is kept back to ${dayAndClock(missingUntil, zone)}.` : ''));
}

on('periods', 'click', ({target}) => followed.period = target.value ?? followed.period);
