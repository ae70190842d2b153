// The cluster's traffic: its figures, its chart, and recent events.

let chartMinutes = 5;

const requestsOf = figures => figures.allowedPerSecond + figures.limitedPerSecond + figures.unavailablePerSecond
  + (figures.shadowedPerSecond ?? 0);

function showFigures() {
  const now = outage ? undefined : samples.at(-1);
  const figure = (id, text) => put(id, text || 'unknown', text ? '' : 'unknown');
  const requests = now && requestsOf(now), members = cluster.members.length;
  figure('requests', now && count(requests) + '/s');
  put('requests-note', !now ? '\u00a0'
    : `at ${now.nodes < members ? now.nodes + ' of ' : ''}${plural(members, 'node')}`);
  figure('refused', now && count(now.limitedPerSecond) + '/s');
  put('refused-note', now && requests > 0 ? percent(now.limitedPerSecond, requests) + ' of requests' : '\u00a0');
  const failed = samples.findLast(sample => sample.unavailablePerSecond > 0);
  const isFailing = now?.unavailablePerSecond > 0;
  figure('errors', now && count(now.unavailablePerSecond) + '/s');
  put('errors-note', isFailing ? percent(now.unavailablePerSecond, requests) + ' of requests'
    : !now ? '\u00a0' : failed ? 'last at ' + clock(failed.at) : 'none since ' + clock(samples[0].at).slice(0, 5));
  $('errors-card').classList.toggle('failing', isFailing);
  // Errors are quick, and would make a cluster that is down look fast.
  const timed = outage || isDown() ? undefined : traffic, isIdle = timed?.p99Ms === null;
  figure('p99', timed && (isIdle ? '–' : delay(timed.p99Ms)));
  put('median', !timed ? '\u00a0' : isIdle ? 'no requests' : 'median ' + delay(timed.medianMs)
    + (teamPrefixes() ? ', of all rules' : ''));
  const inForce = timed?.rules.filter(rule => !rule.tries);
  put('inplace', inForce ? percent(sum(inForce, rule => rule.inPlacePerSecond), sum(inForce, requestsOf)) : '?');
}

function showChart() {
  const caveat = ({nodes, expected}) => nodes < Math.min(expected, cluster.members.length)
    ? `Only ${plural(nodes, 'node')} counted` : '';
  drawChart($('chart'), {points: samples, ms: chartMinutes * 60000, least: 4, caveat, series: [
    {label: 'Allowed', tone: 'allowed', value: sample => sample.allowedPerSecond},
    {label: 'Refused', tone: 'refused', value: sample => sample.limitedPerSecond},
    {label: 'Errors', tone: 'errors', value: sample => sample.unavailablePerSecond},
  ]});
  $('legend-partial').hidden = !$('chart').querySelector('.partial');
}

function showTimeline() {
  // Every node tells its part of a failover. Those entries share a line.
  const groups = [];
  for (const entry of traffic?.timeline ?? []) {
    // These are about the rules of all teams. A team's own are under "Changes of rules".
    if (entry.kind === 'rules' && teamPrefixes()) continue;
    const group = ['connection', 'takeover'].includes(entry.kind)
      && groups.findLast(([first]) => first.kind === entry.kind && entry.atMs - first.atMs < 3000);
    if (group) group.push(entry); else groups.push([entry]);
  }
  list($('timeline'), groups.reverse(), group => group[0].atMs + group[0].text + group.length, group => {
    const at = new Date(group[0].atMs), [last, ...others] = group.map(entry => sentence(entry.text)).reverse();
    const day = at.toDateString() === new Date().toDateString() ? ''
      : at.toLocaleDateString('en', {month: 'short', day: 'numeric'}) + ' ';
    const time = Object.assign(make('time', '', day + clock(at)), {dateTime: at.toISOString()});
    return make('li', group[0].kind, time, others.length === 0 ? make('span', '', last) : make('details', '',
      make('summary', '', last + ' ', make('span', '', `+${others.length} more`)), make('div', '', others.join('\n'))));
  });
}

on('spans', 'click', ({target}) => {
  chartMinutes = Number(target.value) || chartMinutes;
  for (const button of $('spans').children) button.ariaPressed = String(Number(button.value) === chartMinutes);
});
for (const note of document.querySelectorAll('.local-zone')) set(note, 'times in ' + localZone());
