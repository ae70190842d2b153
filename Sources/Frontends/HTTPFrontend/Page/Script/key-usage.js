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

function barOf(row, zone, now) {
  const [start, end] = [row.start, row.end].map(Date.parse);
  const used = exact(row.used) + (row.limit === null ? '' : ' of ' + exact(row.limit)) + ' used';
  return {start, end, value: row.used, part: row.fromCredits, limit: row.limit ?? 0, isOpen: end > now,
    label: labelOf(row, zone), tip: [...rangeOf(row, zone), used + (end > now ? ' so far' : ''),
      row.fromCredits > 0 && `${exact(row.fromCredits)} from credits`, row.plan && 'Plan ' + row.plan]};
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
  const now = clusterTime(status), bars = rows.map(row => barOf(row, zone, now));
  $('usage-figures').hidden = rows.length === 0;
  drawBars($('usage-chart'), bars, now);
  $('legend-credits').hidden = !$('usage-chart').querySelector('.credits');
  $('legend-quota').hidden = !$('usage-chart').querySelector('.quota');
  $('legend-open').hidden = !$('usage-chart').querySelector('.open');
  list($('usage'), rows.toReversed(), row => zone + JSON.stringify(row), row => make('tr', '',
    make('td', '', ...rangeOf(row, zone).map((text, i) => make('span', i ? 'note' : '', text))),
    make('td', 'n', exact(row.used), make('span', 'note', row.fromCredits ? exact(row.fromCredits) + ' credits' : '')),
    make('td', 'n', row.limit === null ? '–' : exact(row.limit), make('span', 'note', row.plan ?? ''))));
  put('usage-note', reason ? `The usage could not be read: ${shown(reason)}.`
    : (rows.length === 0 ? 'No usage is kept for this key. ' : '')
      + (missingUntil ? `Usage is kept back to ${dayAndClock(missingUntil, zone)}.` : ''));
}

on('periods', 'click', ({target}) => followed.period = target.value ?? followed.period);
