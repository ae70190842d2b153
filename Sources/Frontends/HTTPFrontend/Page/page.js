// Everything that comes from the node gets into the page as text, never as HTML.
'use strict';

// A node sends something every second. A stalled node keeps its connections open.
const silentSeconds = 5;
const keptMs = 15 * 60000;
// How many rows a table has before and after "Show more".
const fewRows = 8, mostRules = 200, mostKeys = 32, fewPlans = 6, foundRows = 50;

// What the node has sent. While `outage` says why nothing arrives, none of it is shown as the present.
let cluster, traffic, rules, samples = [], outage;
// The key that was looked up: {rule, key, points}, with the node's `state` or the `reason` why there is none.
// Its `status` has its limits, plan and block, or `statusReason` says why it could not be read.
let followed;
// The keys that were listed: {rule, query, keys, next}.
let found;
// What the reader has chosen. The order of rows changes only when the reader asks for it.
const view = {minutes: 5, ruleRows: fewRows, ruleRanks: undefined, keyRows: fewRows, keys: [], hasChosenRule: false};
let token = sessionStorage.getItem('token') || '';

// ---- Text

// Keys are untrusted. Characters that are invisible or reorder a line are shown as code points.
const hidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Co}\p{Cn}\p{Cs}]/gu;
const shown = text => text.replace(hidden, c => '\\u{' + c.codePointAt(0).toString(16) + '}');
const sentence = text => shown(text.charAt(0).toUpperCase() + text.slice(1));
const exact = n => n.toLocaleString('en');
const compact = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3}).format;
const count = n => n >= 99999.5 ? compact(n) : n >= 9.95 ? exact(Math.round(n)) : String(Number(n.toFixed(1)));
const percent = (a, b) => a > 0 && a < b / 1000 ? '< 0.1 %'
  : (b > 0 ? 100 * a / b : 0).toFixed(a > 0 && (a < b / 10 || a > b * 0.99 && a < b) ? 1 : 0) + ' %';
const delay = ms => ms === 0 ? '< 1 µs' : ms < 1 ? Math.round(ms * 1000) + ' µs'
  : ms < 1000 ? ms.toFixed(ms < 10 ? 1 : 0) + ' ms' : (ms / 1000).toFixed(1) + ' s';
const clock = ms => new Date(ms).toTimeString().slice(0, 8);
const dayAndClock = text => new Date(text).toLocaleString('en',
  {year: 'numeric', month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', hourCycle: 'h23'});
const plural = (n, word) => `${exact(n)} ${word}${n === 1 ? '' : 's'}`;
const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);
const requestsOf = figures => figures.allowedPerSecond + figures.limitedPerSecond + figures.unavailablePerSecond
  + (figures.shadowedPerSecond ?? 0);

// "1m" becomes "minute", and "30d" becomes "30 days".
function period(text) {
  const [, number, unit] = /^(\d+)([a-z]+)$/.exec(text) ?? [];
  const name = {d: 'day', h: 'hour', m: 'minute', s: 'second', ms: 'millisecond'}[unit];
  return !name ? text : number === '1' ? name : plural(Number(number), name);
}

// A time in its two largest units, such as "4 d 14 h".
function span(ms) {
  const s = Math.max(1, Math.ceil(ms / 1000));
  const parts = [[s / 86400, 'd'], [s / 3600 % 24, 'h'], [s / 60 % 60, 'min'], [s % 60, 's']];
  const first = parts.findIndex(([n]) => n >= 1);
  return parts.slice(first, first + 2).filter(([n]) => n >= 1).map(([n, unit]) => `${Math.floor(n)} ${unit}`).join(' ');
}

// ---- Elements

const $ = id => document.getElementById(id);

function set(element, text, className) {
  if (element.textContent !== text) element.textContent = text;
  if (className !== undefined) element.className = className;
}

const put = (id, text, className) => set($(id), text, className);

function make(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

// Reuses the elements of existing items, to preserve the keyboard focus.
function list(parent, items, name, create, update = () => {}) {
  const names = new Set(items.map(name));
  const old = new Map();
  for (const child of [...parent.children]) {
    if (names.has(child.dataset.name)) old.set(child.dataset.name, child); else child.remove();
  }
  const focused = document.activeElement;
  let next = parent.firstElementChild;
  for (const item of items) {
    const child = old.get(name(item)) ?? create(item);
    child.dataset.name = name(item);
    update(child, item);
    if (child === next) next = next.nextElementSibling; else parent.insertBefore(child, next);
  }
  // An element loses the focus when it moves.
  if (focused !== document.activeElement && parent.contains(focused)) focused.focus({preventScroll: true});
}

// A table cell with a rate, which is undefined if it is not known. Only rates above zero get a colour.
function setRate(cell, rate, tone = '') {
  if (rate === undefined) set(cell, '?', 'n unknown'); else set(cell, count(rate), 'n ' + (rate > 0 ? tone : 'zero'));
}

// ---- Charts

// Draws `points` ({at, …}) of the last `ms` into `box`. Each of `series` is {label, tone, value}; a value is
// undefined where it is not known. `caveat` says what is missing in a point.
function drawChart(box, chart) {
  box.chart = chart;
  const {ms, series, least, caveat = () => ''} = chart;
  const svg = box.firstElementChild, now = Date.now();
  const points = chart.points.filter(point => point.at >= now - ms);
  const highest = Math.max(least, ...series.flatMap(line => points.map(point => line.value(point) ?? 0)));
  const levels = box.clientHeight < 120 ? [0, highest] : roundLevels(highest);
  const left = 12 + 7.5 * Math.max(3, ...levels.map(level => compact(level).length));
  const right = box.clientWidth - 2, top = 8, bottom = box.clientHeight - 22;
  const x = at => Math.min(right, right - (right - left) * (now - at) / ms);
  const y = value => bottom - (bottom - top) * value / levels.at(-1);
  svg.replaceChildren();
  // A hidden chart has no width.
  if (right <= left) return;
  const add = (tag, attributes, text = '') => {
    const element = svg.appendChild(document.createElementNS(svg.namespaceURI, tag));
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
    element.textContent = text;
  };
  for (const run of runs(points, caveat)) {
    const [from, to] = [x(run[0].at), x(run.at(-1).at + 1000)];
    add('path', {class: 'partial', d: `M${from},${top}H${to}V${bottom}H${from}`});
  }
  for (const level of levels) {
    add('path', {class: 'grid', d: `M${left},${Math.round(y(level)) + 0.5}H${right}`});
    add('text', {x: left - 8, y: y(level) + 4, 'text-anchor': 'end'}, compact(level));
  }
  const step = 1000 * ([15, 30, 60, 120, 300].find(seconds => (right - left) * seconds * 1000 / ms > 75) ?? 600);
  for (let at = Math.ceil((now - ms) / step) * step; x(at) < right - 24; at += step) {
    add('path', {class: 'grid', d: `M${Math.round(x(at)) + 0.5},${top}V${bottom + 4}`});
    add('text', {x: x(at), y: bottom + 18, 'text-anchor': 'middle'}, clock(at).slice(0, step < 60000 ? 8 : 5));
  }
  // An empty stretch must not look like one without requests.
  const start = points.length > 0 ? x(points[0].at) : right;
  if (start - left > 110) {
    add('text', {class: 'absent', x: (left + start) / 2, y: (top + bottom) / 2 - 6}, 'no earlier data');
  }
  for (const {value, tone} of series) {
    // An amber or red line along the axis would look like trouble.
    const isDrawn = (point, i) => tone === 'allowed' ? value(point) !== undefined
      : points.slice(Math.max(0, i - 1), i + 2).some(value);
    for (const run of runs(points, isDrawn)) {
      const d = 'M' + run.map(point => `${x(point.at).toFixed(1)},${y(value(point)).toFixed(1)}`).join('L') + 'h0';
      add('path', {class: 'area ' + tone, d: `${d}V${bottom}H${x(run[0].at)}`});
      add('path', {class: 'curve ' + tone, d});
    }
  }
  const distance = point => Math.abs(x(point.at) - box.pointer);
  const near = points.filter(point => distance(point) < 12).sort((a, b) => distance(a) - distance(b))[0];
  const tip = box.lastElementChild;
  tip.hidden = !near;
  if (!near) return;
  add('path', {class: 'cursor', d: `M${x(near.at)},${top}V${bottom}`});
  const values = series.map(({label, value}) => `${label}: ${value(near) === undefined ? '?' : count(value(near))}`);
  set(tip, [clock(near.at), ...values, caveat(near)].join('\n').trim());
  tip.style.left = Math.max(0, x(near.at) + (x(near.at) > right / 2 ? -10 - tip.offsetWidth : 10)) + 'px';
}

// Round values for an axis, from 0 to at least `highest`.
function roundLevels(highest) {
  const unit = 10 ** Math.floor(Math.log10(highest / 4));
  const step = unit * [1, 2, 5, 10].find(factor => 4 * factor * unit >= highest);
  return Array.from({length: Math.ceil(highest / step) + 1}, (_, i) => i * step);
}

// The stretches of consecutive points that pass a test. A pause between two points also ends one.
function runs(points, test) {
  const found = [];
  points.forEach((point, i) => {
    if (!test(point, i)) return;
    const last = found.at(-1)?.at(-1);
    if (last && last === points[i - 1] && point.at - last.at < 3500) found.at(-1).push(point); else found.push([point]);
  });
  return found;
}

// ---- Health and nodes

function showHealth({state, title, summary = '', problems = []}) {
  const isNew = $('health').className !== state || $('icon').href === 'data:,';
  $('health').className = state;
  put('mark', {healthy: '✓', down: '✕', unknown: '?'}[state] ?? '!');
  put('title', title);
  put('summary', summary);
  list($('problems'), problems, text => text, text => make('li', '', shown(text)));
  put('source', cluster ? `${state === 'unknown' ? 'last seen' : 'live'} from node ${cluster.node}` : '');
  document.title = `${title} · Millrace`;
  if (!isNew) return;
  // A tab in the background shows the state too.
  const pen = Object.assign(make('canvas'), {width: 32, height: 32}).getContext('2d');
  pen.fillStyle = {healthy: '#1f9d55', down: '#d92128', unknown: '#8a93a0'}[state] ?? '#f0a500';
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
}

// ---- Traffic

function takeSamples(news) {
  const now = Date.now();
  const fresh = news.map(sample => ({...sample, at: now - sample.ageMs}));
  // A new connection brings the past again. A node that has restarted brings only the end of it.
  samples = [...samples.filter(old => old.at > now - keptMs && old.at < fresh[0].at - 500), ...fresh];
  // A node is missing from the time when it first counted, until it is no longer a member.
  let most = 0;
  for (const sample of samples) sample.expected = most = Math.max(most, sample.nodes);
}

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
  put('median', !timed ? '\u00a0' : isIdle ? 'no requests' : 'median ' + delay(timed.medianMs));
  const inForce = timed?.rules.filter(rule => !rule.tries);
  put('inplace', inForce ? percent(sum(inForce, rule => rule.inPlacePerSecond), sum(inForce, requestsOf)) : '?');
}

function showChart() {
  const caveat = ({nodes, expected}) => nodes < Math.min(expected, cluster.members.length)
    ? `Only ${plural(nodes, 'node')} counted` : '';
  drawChart($('chart'), {points: samples, ms: view.minutes * 60000, least: 4, caveat, series: [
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

// ---- Rules

const hasAccounts = rule => Boolean(rule.quota?.length || rule.plans || rule.blockFor);
const hasTokens = rule => Boolean(rule.rate) || hasAccounts(rule);

function quotaOf({tokens, per, timeZone = 'UTC', startDay = 1, sliding}) {
  const notes = [sliding && 'sliding', timeZone === 'UTC' ? '' : timeZone, [1, 'monday'].includes(startDay) ? ''
    : 'from ' + (per === 'week' ? sentence(startDay) : 'day ' + startDay)].filter(Boolean);
  return `quota ${exact(tokens)} per ${period(per)}` + (notes.length ? ` (${notes.join(', ')})` : '');
}

// The rate and the quotas of a rule or a plan.
function limitsOf({rate, burst, quota = []}) {
  const parts = rate ? [`${exact(rate.tokens)} per ${period(rate.per)}`] : [];
  if (rate && burst !== rate.tokens) parts.push(`burst ${exact(burst)}`);
  return [...parts, ...quota.map(quotaOf)];
}

function plansOf(rule) {
  const plans = Object.entries(rule.plans ?? {});
  const lines = plans.slice(0, fewPlans).map(([name, plan]) => {
    const parts = plan.unlimited ? ['unlimited'] : limitsOf(plan);
    if (plan.quota?.length === 0) parts.push('no quota');
    if (plan.addresses?.length) parts.push('for ' + plural(plan.addresses.length, 'address range'));
    return `Plan ${name}: ${parts.join(', ') || 'the same limits'}`;
  });
  return [...lines, ...plans.length > fewPlans ? [plural(plans.length - fewPlans, 'more plan')] : []].join('\n');
}

function limitOf(rule) {
  const parts = limitsOf(rule);
  if (rule.blockFor) parts.push(`a refusal blocks for ${period(rule.blockFor).replace(/^(?=[a-z])/, '1 ')}`);
  if (rule.concurrency) parts.push(`${exact(rule.concurrency)} at a time`);
  if (rule.methods) parts.push(`only ${rule.methods.join(' and ')} at proxies`);
  const overrides = Object.keys(rule.overrides ?? {}).length;
  if (overrides > 0) parts.push(plural(overrides, 'override'));
  if (rule.shadow && !rule.tries) parts.push('only counts what it would refuse');
  return parts.join(', ') || (rule.plans ? 'no limit without a plan' : 'limit given by the caller');
}

// A rule's own fields need no explanation. A call that has moved it does.
function homeOf(rule) {
  if (!rule.home) return '';
  const isMoved = rule.homeReason && !rule.homeReason.startsWith('its ');
  return ` · counted by the ${rule.home}` + (isMoved ? ` because of ${rule.homeReason}` : '');
}

function refusedByTrial(rule) {
  if (outage || !traffic || isDown()) return 'Would refuse: unknown';
  const keys = traffic.trialKeys.filter(key => key.rule === rule.name);
  return 'Would refuse ' + (keys.map(key => `${shown(key.key)} (${count(key.refusedPerSecond)}/s)`).join(', ')
    || 'nobody now');
}

function rankRules() {
  view.ruleRanks = new Map(traffic?.rules.map((figures, rank) => [figures.rule, rank]));
}

// The names of rules that had traffic, but are not in the list: limits that callers give.
const unlisted = new Set();

function showRules() {
  if (!rules) return;
  const busy = new Map(traffic?.rules.map(figures => [figures.rule, figures]));
  const known = new Set(rules.map(rule => rule.name));
  for (const name of busy.keys()) if (!/^[a-z0-9._-]+$/.test(name)) unlisted.add(name);
  const all = [...rules, ...[...unlisted].filter(name => !known.has(name)).map(name => ({name}))];
  const isLong = all.length > fewRows;
  if (isLong && !view.ruleRanks && traffic) rankRules();
  const rank = rule => view.ruleRanks?.get(rule.name) ?? all.length;
  const filter = isLong ? $('rule-filter').value.trim().toLowerCase() : '';
  const trials = all.filter(rule => rule.tries);
  const matching = all.filter(rule => !rule.tries && rule.name.includes(filter)).sort((a, b) => rank(a) - rank(b))
    .flatMap(rule => [rule, ...trials.filter(trial => trial.tries === rule.name)]);
  list($('rules'), matching.slice(0, view.ruleRows), rule => rule.name, () => make('tr', '',
    make('td', '', make('span', 'name'), make('span', 'note limit'), make('span', 'note whom'),
      make('span', 'note plans')),
    make('td'), make('td'), make('td'),
  ), (row, rule) => {
    const [name, allowed, refused, errors] = row.children;
    const rate = field => outage || !traffic ? undefined : busy.get(rule.name)?.[field] ?? 0;
    row.className = rule.tries ? 'trial' : '';
    set(name.children[0], (rule.tries ? '↳ ' : '') + rule.name);
    set(name.children[1], (rule.tries ? 'Trial: ' : '') + limitOf(rule) + homeOf(rule));
    set(name.children[2], name.children[2].title = rule.tries ? refusedByTrial(rule) : '');
    set(name.children[3], plansOf(rule));
    setRate(allowed, rate('allowedPerSecond'));
    setRate(refused, rate(rule.shadow || rule.tries ? 'shadowedPerSecond' : 'limitedPerSecond'),
      rule.shadow || rule.tries ? 'zero' : 'refused');
    setRate(errors, rate('unavailablePerSecond'), rule.tries ? 'zero' : 'errors');
  });
  $('rule-filter').hidden = $('sort-rules').hidden = !isLong;
  $('no-rules').hidden = matching.length > 0;
  put('no-rules', filter ? 'No rule has that in its name.'
    : 'No rules yet. “millrace rules apply FILE” adds some.');
  $('more-rules').hidden = matching.length <= fewRows;
  put('more-rules', view.ruleRows === fewRows ? `Show more (${exact(matching.length)} rules)`
    : matching.length > mostRules ? `Show fewer (the filter finds the other ${exact(matching.length - mostRules)})`
    : 'Show fewer');
}

function showRuleChoices() {
  const names = rules.filter(rule => rule.rate && !rule.tries).map(rule => rule.name);
  const choices = rules.filter(rule => hasTokens(rule) && !rule.tries).map(rule => rule.name);
  if (followed && !choices.includes(followed.rule)) choices.push(followed.rule);
  list($('follow-rule'), choices, name => name, name => new Option('in ' + name, name));
  list($('trial-rule'), names, name => name, name => new Option(name));
  for (const control of [$('follow-rule'), $('look-up')]) control.disabled = choices.length === 0;
  $('trial-details').hidden = names.length === 0;
  showListChoices();
}

// ---- Keys

const nameOf = key => key.rule + ' ' + key.key;
const loadOf = key => key.admittedPerSecond + key.refusedPerSecond;

// Why nobody can say how many tokens a key has. Without its owner, the other nodes report old figures or a full bucket.
function doubtAbout(key) {
  if (outage) return 'There is no live data.';
  if (isDown()) return 'The cluster is down.';
  if (key.owner === null) return 'The key has no owner at the moment.';
  return isUp(key.owner) && traffic?.nodes.includes(key.owner) ? '' : `Its owner, node ${key.owner}, does not answer.`;
}

// Updates the rows of the busiest keys. A key keeps its row until another one is twice as busy.
function placeKeys() {
  const current = new Map(traffic.keys.map(key => [nameOf(key), key]));
  for (const row of view.keys) {
    row.now = current.get(nameOf(row));
    row.load = 0.8 * row.load + 0.2 * (row.now ? loadOf(row.now) : 0);
    current.delete(nameOf(row));
  }
  const inUse = $('keys').querySelector('tr:hover, tr:focus-within')?.dataset.name;
  for (const key of current.values()) {
    const row = {rule: key.rule, key: key.key, now: key, load: loadOf(key)};
    if (view.keys.length < view.keyRows) {
      view.keys.push(row);
      continue;
    }
    const [quietest] = view.keys.filter(other => nameOf(other) !== inUse).sort((a, b) => a.load - b.load);
    if (row.load > 2 * quietest.load + 0.5) view.keys[view.keys.indexOf(quietest)] = row;
  }
}

function showKeys() {
  // While the reader types a key, the table moves up and has the busy keys that contain it.
  const typed = $('follow-key').value, filter = typed === followed?.key ? '' : typed;
  const rows = !filter ? view.keys : (traffic?.keys ?? []).filter(key => key.key.includes(filter))
    .map(key => ({...key, now: key})).sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
  list($('keys'), rows, nameOf, ({rule, key}) => {
    const button = make('button', 'link', shown(key) || '(empty)');
    button.title = shown(key);
    button.addEventListener('click', () => follow(rule, key));
    return make('tr', '', make('td', '', button, make('span', 'note', rule)), make('td'), make('td'),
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
    bar.firstChild.style.width = (isKnown ? Math.min(100, 100 * Math.max(0, now.tokens) / now.limit) || 0 : 0) + '%';
  });
  $('all').classList.toggle('searching', Boolean(filter));
  $('no-keys').hidden = rows.length > 0;
  put('no-keys', outage || !traffic ? 'Unknown.' : filter ? `No busy key contains “${shown(filter)}”. `
    + '“Look up” finds quiet keys too.' : 'No key has had a request in the last second.');
  $('sort-keys').hidden = Boolean(filter) || rows.length < 2;
  $('more-keys').hidden = Boolean(filter) || rows.length < fewRows;
  put('more-keys', view.keyRows === fewRows ? 'Show more' : 'Show fewer');
}

const followedRule = () => rules?.find(rule => rule.name === followed.rule);
const followedStatus = () => outage || isDown() ? undefined : followed.status;

// The tokens that the key that was looked up has left, and its nearest limit; undefined if they are not known.
function followedTokens() {
  const {state} = followed, status = followedStatus();
  if (status?.blockedUntil || hasAccounts(followedRule() ?? {})) {
    const [nearest] = [...status?.limits ?? []].sort((a, b) => a.remaining - b.remaining);
    return nearest && {tokens: status.remaining, limit: nearest.limit};
  }
  return state && !doubtAbout(state) ? {tokens: Math.max(0, state.tokens), limit: state.limit} : undefined;
}

const termsOf = ({credits, quota, startDay, timeZone}) => [credits && plural(credits, 'credit') + ' left',
  quota && 'its own quota ' + quota.join(' and '), startDay && 'months begin on day ' + startDay,
  timeZone && 'time zone ' + timeZone].filter(Boolean).join(', ');

// Whether a key has no usage, stored plan, block or terms, like one that was mistyped.
const isBlank = status => Boolean(status) && !status.planStored && !status.blockedUntil && !termsOf(status)
  && status.limits.every(limit => !limit.used && !limit.previousUsed);
const isAboutToBeBlocked = status => followedRule()?.blockFor && status?.limits.some(limit => limit.remaining === 0);

function hintAbout(status) {
  if (status?.visitorKey) return `Behind a reverse proxy, visitors from this address have the key ${status.visitorKey}.`;
  if (isBlank(status) && !followed.wasUsed) return 'No usage, plan or block is stored for this key. Check its spelling.';
  return isAboutToBeBlocked(status)
    ? 'Without tokens, its next request blocks it, even after “Unblock”. Reset its usage, or grant it tokens.' : '';
}

function showResetQuestion(status) {
  const usage = status?.limits.map(limit => `${exact(limit.used)} of ${exact(limit.limit)}`).join(' and ');
  $('reset-check').hidden = !followed.isAskedToReset;
  put('reset-question', `Reset “${shown(followed.key)}”? ` + (usage ? `It has used ${usage} tokens. ` : '')
    + 'Its usage and grants cannot be brought back.');
}

function showKeyStatus() {
  const rule = followedRule(), status = followedStatus(), isChangeable = !whyNoStatus();
  const plans = Object.keys(rule?.plans ?? {});
  put('followed-plan', !status || plans.length === 0 ? '' : !status.plan ? 'No plan is stored: the rule’s own limits'
    : `Plan ${status.plan}, ${status.planStored ? 'stored for this key' : 'by its address'}`);
  put('followed-terms', sentence(termsOf(status ?? {})));
  $('limits-table').hidden = !status?.limits.length || !hasAccounts(rule ?? {});
  list($('limits'), status?.limits ?? [], limit => limit.per ?? 'rate', () => make('tr', '',
    make('td', '', make('span'), make('span', 'note')), make('td', 'n'), make('td', 'n'), make('td', 'n'),
  ), (row, limit) => {
    const [name, used, left, before] = row.children, isRate = limit.kind === 'rate';
    const credits = (limit.credits ?? 0) + (limit.fromCredits ?? 0), tokens = exact(limit.limit - credits);
    const hasWindows = !isRate && !limit.sliding;
    set(name.firstChild, isRate ? `Rate, burst ${tokens}`
      : `${tokens} per ${period(limit.per)}${limit.sliding ? ', sliding' : ''}`
        + (credits ? ', and ' + plural(credits, 'credit') : ''));
    set(name.lastChild, !limit.resetsAt ? hasWindows ? 'begins with the next request' : 'full'
      : !hasWindows ? 'full in ' + span(limit.resetAfterMs)
      : `ends in ${span(limit.resetAfterMs)}, ${dayAndClock(limit.resetsAt)}`);
    set(used, exact(limit.used));
    set(left, exact(limit.remaining), limit.remaining > 0 ? 'n' : 'n refused');
    set(before, hasWindows ? exact(limit.previousUsed) : '–');
  });
  followed.wasUsed ||= Boolean(status) && !isBlank(status);
  put('followed-hint', hintAbout(status));
  showResetQuestion(status);
  $('key-actions').hidden = !isChangeable;
  $('unblock').disabled = status?.blockedUntil === null;
  $('plan-form').hidden = plans.length === 0;
  $('grant-form').hidden = !status?.limits.some(limit => limit.kind === 'quota');
  list($('plan-name'), [...plans, ''], name => name, name => new Option(name || '(none)', name));
  // The choice begins at the stored plan, and is the reader's from then on.
  if (status && !followed.hasPlanShown) $('plan-name').value = status.planStored ? status.plan : '';
  followed.hasPlanShown ||= Boolean(status);
}

function showFollowed() {
  $('followed').hidden = !followed;
  if (!followed) return;
  const {state, points} = followed, left = followedTokens(), status = followedStatus();
  const isAccount = hasAccounts(followedRule() ?? {}), isUnlimited = status?.limits.length === 0;
  const reason = followed.reason ?? (isAccount ? followed.statusReason : undefined);
  put('followed-name', shown(followed.key) || '(empty)');
  put('followed-rule', 'in ' + followed.rule);
  const doubt = reason ? sentence(reason) + '.' : (isAccount ? outage || isDown() : state) ? doubtAbout(state) : '';
  if (status?.blockedUntil) put('followed-tokens', 'Blocked until ' + dayAndClock(status.blockedUntil), 'wrong');
  else if (isUnlimited) put('followed-tokens', 'Unlimited', '');
  else if (left) put('followed-tokens', `${exact(left.tokens)} of ${exact(left.limit)} tokens left`, '');
  else put('followed-tokens', doubt ? 'Tokens unknown' : 'Looking …', 'unknown');
  // A key's quotas have no owner.
  put('follow-note', doubt || (!state ? '\u00a0' : `${count(state.admittedPerSecond)} tokens spent/s, `
    + `${count(state.refusedPerSecond)} requests refused/s` + (isAccount ? ''
    : `\nOwned by node ${state.owner} (range ${state.range})`
      + (state.holders > 0 ? `, ${plural(state.holders, 'allowance')} lent` : ''))), isAccount ? 'note short' : 'note');
  showKeyStatus();
  $('followed-chart').hidden = Boolean(reason) || isUnlimited;
  if ($('followed-chart').hidden) return;
  drawChart($('followed-chart'), {points, ms: 60000, least: Math.max(1, left?.limit ?? state?.limit ?? 0),
    series: [{label: 'Tokens left', tone: 'allowed', value: point => point.tokens}]});
}

// Looks a key up and keeps following it. Without arguments, it stops that.
function follow(rule, key) {
  followed = rule === undefined ? undefined : {rule, key, points: []};
  if (rules) showRuleChoices();
  if (followed) $('follow-rule').value = rule;
  $('follow-key').value = key ?? '';
  put('key-result', '');
  if (followed) loadKeyStatus();
  show();
  $('search-card').scrollIntoView({block: 'nearest'});
  reading?.abort();
}

function show() {
  if (outage) {
    showHealth({state: 'unknown', title: 'No live data', summary: sentence(outage) + '. The cluster may be fine: '
      + 'every other node has this page too. Trying again …'});
  } else if (cluster) showHealth(cluster.condition);
  if (!cluster) return;
  $('all').hidden = false;
  for (const part of [showFigures, showChart, showNodes, showRules, showKeys, showFollowed, showTimeline]) part();
}

// ---- Talking to the node

let reading, silence, ruleChanges;
const unconfirmed = new Map();

const headers = () => token ? {Authorization: 'Bearer ' + token} : {};

async function loadRules() {
  const response = await fetch('/v1/rules?homes=true', {headers: headers(), cache: 'no-store'}).catch(() => undefined);
  if (!response?.ok) {
    // The next event about the traffic tries again.
    ruleChanges = undefined;
    return;
  }
  rules = (await response.json()).rules;
  showRuleChoices();
  showRules();
}

async function changeRule(method, name, rule) {
  const response = await fetch('/v1/rules/' + name,
    {method, headers: {...headers(), 'Content-Type': 'application/json'}, body: JSON.stringify(rule)});
  if (!response.ok) throw new Error((await response.json()).detail);
}

async function beginTrial(rule, trial) {
  const name = trial ? trial.name : rule.name.slice(0, 58) + '-trial';
  if (!trial && rules.some(other => other.name === name)) throw new Error(`a rule ${name} exists already`);
  const tokens = Number($('trial-tokens').value);
  const {overrides, onLimit, reserveForCritical} = trial || rule;
  await changeRule('PUT', name, {tries: rule.name, rate: {tokens, per: $('trial-per').value.trim()},
    burst: Number($('trial-burst').value || tokens), overrides, onLimit, reserveForCritical});
  return `${name} is tried beside ${rule.name}.`;
}

async function endTrial(rule, trial) {
  if (!trial) throw new Error(`no limit is tried beside ${rule.name}`);
  await changeRule('DELETE', trial.name);
  return `${trial.name} is deleted.`;
}

// Calls `change` with the form's rule and its trial, and shows the result.
async function changeTrial(change) {
  try {
    const name = $('trial-rule').value;
    await loadRules();
    const rule = rules.find(rule => rule.name === name && !rule.tries);
    if (!rule) throw new Error(`no rule '${name}' is in force`);
    put('trial-result', await change(rule, rules.find(trial => trial.tries === name)), 'note');
    await loadRules();
  } catch (error) {
    put('trial-result', 'That did not work: ' + shown(error.message), 'wrong');
  }
}

// Why the key that was looked up has no path of its own; empty if it has one.
function whyNoStatus() {
  if (!hasTokens(followedRule() ?? {})) return 'its rule has no tokens';
  // Lists cut long keys off, and the beginning of a key is another key.
  if (followed.key.endsWith('…') && new Blob([followed.key]).size > 252) return 'only its beginning is known';
  return ['', '.', '..'].includes(followed.key) ? 'a browser cannot ask about this key' : '';
}

// `\xff` stands for one byte of a key.
const pathOf = ({rule, key}) => `/v1/rules/${rule}/keys/` + key.toWellFormed().split(/\\x([0-9a-fA-F]{2})/)
  .map((part, i) => i % 2 ? '%' + part : encodeURIComponent(part)).join('');

async function loadKeyStatus() {
  const subject = followed, changes = subject.changes, reason = whyNoStatus();
  if (reason) Object.assign(subject, {status: undefined, statusReason: reason});
  if (reason || subject.isLoading) return;
  subject.isLoading = true;
  let status, statusReason;
  try {
    const signal = AbortSignal.timeout(1000 * silentSeconds);
    const response = await fetch(pathOf(subject), {headers: headers(), cache: 'no-store', signal});
    const answer = await response.json();
    if (response.ok) status = answer; else statusReason = answer.detail;
  } catch {
    statusReason = 'this node does not answer';
  }
  subject.isLoading = false;
  // The result of the last change no longer holds if a block has begun or ended since.
  if (subject === followed && changes === subject.changes && status && subject.status
    && Boolean(status.blockedUntil) !== Boolean(subject.status.blockedUntil)) put('key-result', '');
  // The answer to a change is newer.
  if (changes === subject.changes) Object.assign(subject, {status, statusReason});
  show();
}

// Changes the key that was looked up, and shows the result.
async function changeKey(method, suffix, body, done) {
  const subject = followed, other = $('key-token').value.trim();
  let result = [done, 'note'];
  // A second click would grant twice.
  if (subject.isChanging) return;
  subject.isChanging = true;
  put('key-result', 'Changing …', 'note');
  // Credits keep their id until they are confirmed, so that trying again adds them once.
  const call = pathOf(subject) + JSON.stringify(body);
  if (body?.lasting && !unconfirmed.has(call)) {
    unconfirmed.set(call, crypto.getRandomValues(new Uint32Array(4)).join('-'));
  }
  const id = unconfirmed.has(call) ? {'Idempotency-Key': unconfirmed.get(call)} : {};
  try {
    const response = await fetch(pathOf(subject) + suffix, {method, body: JSON.stringify(body),
      headers: {...other ? {Authorization: 'Bearer ' + other} : headers(), ...id, 'Content-Type': 'application/json'}});
    const answer = await response.json();
    if (response.ok) unconfirmed.delete(call);
    if ([401, 403].includes(response.status) && token) $('key-token-form').hidden = false;
    if (!response.ok) result = ['That did not work: ' + shown(answer.detail), 'wrong'];
    else if (answer.limits) {
      Object.assign(subject, {status: answer, changes: (subject.changes ?? 0) + 1});
      updateFound(subject);
    }
  } catch {
    result = ['This node did not answer. '
      + (body?.lasting ? 'Try again: the credits are added only once.' : 'The change may have happened.'), 'wrong'];
  }
  subject.isChanging = false;
  if (subject === followed) put('key-result', ...result);
  show();
}

function takeTraffic(value) {
  traffic = value;
  placeKeys();
  if (followed) {
    followed.points = [...followed.points.slice(-60), {at: Date.now(), tokens: followedTokens()?.tokens}];
    // Each of these is an entry in the cluster's log.
    if (!document.hidden) loadKeyStatus();
  }
  // The newest change is not the last one if a node's clock is wrong.
  const changes = traffic.timeline.filter(entry => entry.kind === 'rules').map(entry => entry.text).join();
  if (changes === ruleChanges) return;
  ruleChanges = changes;
  loadRules();
}

function take(event) {
  const [, name, data] = /^event: (\w+)\ndata: (.*)$/m.exec(event) ?? [];
  if (!name) return;
  const value = JSON.parse(data);
  if (name === 'cluster') {
    // Behind a load balancer, a node of version 0.1 may answer. A node that is stopping does not judge either.
    const condition = {state: 'unknown', title: 'Health unknown', summary: `Node ${value.node} says: ${value.health}.`};
    cluster = {condition, ...value, members: value.members.map(member => ({state: 'voter', ...member}))};
    outage = undefined;
  }
  if (name === 'traffic') takeTraffic(value);
  if (name === 'history') takeSamples(value.samples);
  if (name === 'key' && followed) Object.assign(followed, {state: value, reason: undefined});
  if (name === 'unknown' && followed) Object.assign(followed, {state: undefined, reason: value.reason});
}

function expectNews() {
  clearTimeout(silence);
  silence = setTimeout(() => reading.abort(new Error(`this node has been silent for ${silentSeconds} seconds`)),
    1000 * silentSeconds);
}

async function read() {
  reading = new AbortController();
  expectNews();
  const query = !followed || followed.isRefused ? ''
    : '?' + new URLSearchParams({rule: followed.rule, key: followed.key});
  const response = await fetch('/v1/events' + query, {headers: headers(), signal: reading.signal, cache: 'no-store'});
  if (response.status === 401 || response.status === 403) return askForToken(await response.json());
  if (!response.ok) {
    const {detail = 'the answer has the status ' + response.status} = await response.json().catch(() => ({}));
    if (!query || ![400, 414, 431].includes(response.status)) throw new Error(detail);
    // Only the key is wrong.
    Object.assign(followed, {reason: detail, isRefused: true});
    return;
  }
  ruleChanges = undefined;
  const stream = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const {value, done} = await stream.read();
    if (done) throw new Error('this node has stopped');
    expectNews();
    const events = (rest + value).split('\n\n');
    rest = events.pop();
    events.forEach(take);
    show();
  }
}

function askForToken(problem) {
  clearTimeout(silence);
  cluster = outage = undefined;
  put('refusal', token ? sentence(problem.detail) : '');
  showHealth({state: 'unknown', title: 'Token needed', summary: 'The state of the cluster is shown after that.'});
  $('all').hidden = true;
  $('login').hidden = false;
  $('token').focus();
  return new Promise(done => $('login').addEventListener('submit', event => {
    event.preventDefault();
    token = $('token').value.trim();
    sessionStorage.setItem('token', token);
    $('token').value = '';
    $('login').hidden = true;
    done();
  }, {once: true}));
}

// ---- Lists of keys

const incomplete = ' Keys from an earlier release are missing until their next request.';

function showListChoices() {
  const choices = rules.filter(rule => hasTokens(rule) && !rule.tries).sort((a, b) => hasAccounts(b) - hasAccounts(a));
  list($('find-rule'), choices, rule => rule.name, rule => new Option(rule.name));
  const plans = Object.keys(choices.find(rule => rule.name === $('find-rule').value)?.plans ?? {});
  list($('find-only'), [['All', ''], ['Blocked', 'blocked=true'],
    ...plans.map(name => ['Plan ' + name, 'plan=' + name])], ([text]) => text, choice => new Option(...choice));
  $('find-details').hidden = choices.length === 0;
}

function showFound() {
  $('found-box').hidden = found.keys.length === 0;
  list($('found'), found.keys, status => status.key, status => {
    const name = make('button', 'link', shown(status.key)), [quota] = status.limits.slice(-1);
    name.addEventListener('click', () => {
      follow(found.rule, status.key);
      $('followed').scrollIntoView({block: 'nearest'});
    });
    const notes = [status.blockedUntil && 'blocked', status.plan && 'plan ' + status.plan, termsOf(status)];
    return make('tr', '', make('td', '', name, make('span', 'note', notes.filter(Boolean).join(', '))),
      make('td', 'n', ...quota ? [count(quota.used), make('span', 'note', 'per ' + quota.per)] : ['–']),
      make('td', status.remaining === 0 ? 'n refused' : 'n',
        status.remaining === null ? '–' : count(status.remaining)));
  });
}

// Gives a listed key its state after a change. Lists have no rates.
function updateFound({rule, key, status}) {
  const place = found?.rule === rule ? found.keys.findIndex(listed => listed.key === key) : -1;
  if (place < 0) return;
  const limits = status.limits.filter(limit => limit.kind === 'quota');
  const remaining = status.blockedUntil ? 0 : limits.length ? Math.min(...limits.map(limit => limit.remaining)) : null;
  found.keys[place] = {...status, key, limits, remaining};
  $('found').children[place].remove();
  showFound();
}

async function loadPage(path, after) {
  const response = await fetch(`${path}&after=${after ?? ''}`,
    {headers: headers(), cache: 'no-store', signal: AbortSignal.timeout(30000)},
  ).catch(() => { throw new Error('this node does not answer'); });
  if (!response.ok) throw new Error((await response.json()).detail);
  return response;
}

const progressOf = response => Math.floor(100 * response.headers.get('Millrace-Progress')) + ' %';

// Adds rows to the list. A page can be short although more keys follow.
async function findKeys() {
  const search = found, wanted = search.keys.length + foundRows;
  $('find-more').hidden = true;
  put('find-result', 'Searching …', 'note');
  showFound();
  try {
    do {
      const response = await loadPage(`/v1/rules/${search.rule}/keys?${search.query}&top=${foundRows}`, search.next);
      const page = await response.json();
      if (search !== found) return;
      search.keys.push(...page.keys.sort((a, b) => a.key.localeCompare(b.key, 'en', {numeric: true})));
      search.next = page.next;
      search.isIncomplete ||= page.incomplete;
      put('find-result', 'Searching … ' + progressOf(response));
      showFound();
    } while (search.next && search.keys.length < wanted);
    put('find-result', (search.keys.length === 0 ? 'No such key has usage of a quota, a plan, a block or terms.'
      : plural(search.keys.length, 'key') + (search.next ? ' so far.' : '.'))
      + (search.isIncomplete ? incomplete : ''));
  } catch (error) {
    if (search !== found) return;
    put('find-result', 'That did not work: ' + shown(error.message), 'wrong');
  }
  $('find-more').hidden = !search.next;
}

// Saves a file only if all pages have arrived.
async function downloadUsage() {
  const rule = $('find-rule').value, which = $('export-window').value;
  // Without this mark, Excel does not read UTF-8.
  const parts = ['\ufeff'];
  let next, isIncomplete;
  $('download').disabled = true;
  try {
    do {
      const response = await loadPage(`/v1/rules/${rule}/usage?window=${which}&format=csv&top=5000`, next);
      parts.push(await response.blob());
      next = response.headers.get('Millrace-Next');
      isIncomplete ||= response.headers.has('Millrace-Incomplete');
      put('export-result', 'Reading … ' + progressOf(response), 'note');
    } while (next);
    const link = Object.assign(make('a'),
      {href: URL.createObjectURL(new Blob(parts, {type: 'text/csv'})), download: `usage-${rule}-${which}.csv`});
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60000);
    put('export-result', `Saved as ${link.download}.` + (isIncomplete ? incomplete : ''),
      isIncomplete ? 'wrong' : 'note');
  } catch (error) {
    put('export-result', 'Nothing was saved: ' + shown(error.message), 'wrong');
  }
  $('download').disabled = false;
}

// ---- Controls

// Handles an event of an element, and shows the result.
function on(id, type, handle) {
  $(id).addEventListener(type, event => {
    if (type === 'submit') event.preventDefault();
    handle(event);
    show();
  });
}

function sortKeys() {
  view.keys = [];
  if (traffic) placeKeys();
}

on('follow', 'submit', () => follow($('follow-rule').value, $('follow-key').value));
on('follow-rule', 'change', () => view.hasChosenRule = true);
on('follow-key', 'input', () => {
  const busy = traffic?.keys.find(key => key.key === $('follow-key').value && !unlisted.has(key.rule));
  const option = [...$('follow-rule').options].find(option => option.value === busy?.rule);
  if (option && !view.hasChosenRule) option.selected = true;
});
on('stop', 'click', () => follow());
on('key-token-form', 'submit', () => put('key-result', 'Changes use this token now. Try again.', 'note'));
function askToReset(isAsked) {
  followed.isAskedToReset = isAsked;
  show();
  $(isAsked ? 'reset-no' : 'reset').focus();
}
on('reset', 'click', () => askToReset(true));
on('reset-no', 'click', () => askToReset(false));
on('reset-yes', 'click', () => {
  askToReset(false);
  changeKey('POST', '/reset', undefined,
    isBlank(followedStatus()) ? 'It had no usage to forget.' : 'Its usage is forgotten, and it is not blocked.');
});
on('block-form', 'submit', () => changeKey('PUT', '', {blockFor: $('block-for').value.trim()}, 'It is blocked.'));
on('unblock', 'click', () => changeKey('PUT', '', {blockFor: null}, isAboutToBeBlocked(followedStatus())
  ? 'It is unblocked, but its next request blocks it again. Reset its usage, or grant it tokens.'
  : 'It is no longer blocked. Its usage stays.'));
on('plan-form', 'submit', () => {
  const plan = $('plan-name').value || null;
  changeKey('PUT', '', {plan}, plan ? `The plan ${plan} is stored.` : 'It has no stored plan now.');
});
on('grant-form', 'submit', ({submitter}) => {
  const tokens = Number($('grant-tokens').value), lasting = submitter === $('add-credits') || undefined;
  changeKey('POST', '/grant', {tokens, lasting}, (lasting
    ? `Added ${plural(tokens, 'credit')}. Credits last until they are spent.`
    : `Granted ${plural(tokens, 'token')}. A grant ends with the current window.`)
    + (followedStatus()?.blockedUntil ? ' It is still blocked: choose “Unblock”.' : ''));
});
on('find-rule', 'change', showListChoices);
on('find', 'submit', () => {
  const query = new URLSearchParams($('find-only').value);
  query.set('prefix', $('find-prefix').value);
  found = {rule: $('find-rule').value, query, keys: []};
  findKeys();
});
on('find-more', 'click', findKeys);
on('export', 'submit', downloadUsage);
on('trial', 'submit', () => changeTrial(beginTrial));
on('end-trial', 'click', () => changeTrial(endTrial));
on('rule-filter', 'input', showRules);
on('sort-rules', 'click', rankRules);
on('more-rules', 'click', () => view.ruleRows = view.ruleRows === fewRows ? mostRules : fewRows);
on('sort-keys', 'click', sortKeys);
on('more-keys', 'click', () => {
  view.keyRows = view.keyRows === fewRows ? mostKeys : fewRows;
  sortKeys();
});
on('spans', 'click', ({target}) => {
  view.minutes = Number(target.value) || view.minutes;
  for (const button of $('spans').children) button.ariaPressed = String(Number(button.value) === view.minutes);
});
for (const box of document.querySelectorAll('.chart')) {
  const point = x => {
    box.pointer = x;
    if (box.chart) drawChart(box, box.chart);
  };
  for (const type of ['pointermove', 'pointerdown']) {
    box.addEventListener(type, event => point(event.clientX - box.getBoundingClientRect().left));
  }
  box.addEventListener('pointerleave', () => point(undefined));
  new ResizeObserver(() => point(undefined)).observe(box);
}

(async () => {
  if (!token && document.body.dataset.needsToken === 'true') await askForToken();
  for (;;) {
    try { await read(); } catch (error) {
      const cause = reading.signal.reason ?? error;
      // The reader has chosen another key.
      if (cause.name === 'AbortError' && reading.signal.aborted) continue;
      reading.abort();
      // A browser reports every failure of the network as a TypeError.
      outage = cause.name === 'TypeError' ? 'this node does not answer' : cause.message;
      show();
      await new Promise(done => setTimeout(done, 1000));
    }
  }
})();
