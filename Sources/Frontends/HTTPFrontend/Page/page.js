// Everything that comes from the node gets into the page as text, never as HTML.
'use strict';
const $ = id => document.getElementById(id);
const steps = 120;
// A node sends something every second. A stalled node keeps its connections open.
const silentSeconds = 5;
const past = {all: [], refused: [], tokens: []};
let cluster, traffic, followed, followedState, reading, silence, rules = [], ruleChanges;
let token = sessionStorage.getItem('token') || '';

// Keys are untrusted. Characters that are invisible or reorder a line are shown as code points.
const hidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Co}\p{Cn}\p{Cs}]/gu;
const shown = text => text.replace(hidden, c => '\\u{' + c.codePointAt(0).toString(16) + '}');
const set = (element, text) => { if (element.textContent !== text) element.textContent = text; };
const put = (id, text) => set($(id), text);
const count = n => n >= 9999.5 ? Math.round(n / 1000).toLocaleString('en') + 'k'
  : n >= 9.95 || Number.isInteger(n) ? Math.round(n).toLocaleString('en') : n.toFixed(1);
const part = (a, b) => b > 0 ? (100 * a / b).toFixed(a > 0 && a < b / 10 ? 1 : 0) + ' %' : '–';
const delay = ms => ms === null ? '–' : ms === 0 ? '< 1 µs' : ms < 1 ? Math.round(ms * 1000) + ' µs'
  : ms < 1000 ? ms.toFixed(ms < 10 ? 1 : 0) + ' ms' : (ms / 1000).toFixed(1) + ' s';
const colour = node => node === null ? 'none' : 'n' + node % 8;
const owner = key => key.owner === null ? 'nobody' : 'node ' + key.owner;
const sum = (items, field) => items.reduce((total, item) => total + item[field], 0);

function make(tag, name) {
  const element = document.createElement(tag);
  if (name) element.className = name;
  return element;
}

// Reuses the elements of existing items, to preserve the keyboard focus.
function list(parent, items, name, create, update) {
  const old = new Map([...parent.children].map(child => [child.dataset.name, child]));
  const focused = document.activeElement;
  items.forEach((item, i) => {
    const id = name(item);
    let child = old.get(id);
    if (!child) {
      child = create(item);
      child.dataset.name = id;
    }
    old.delete(id);
    update(child, item);
    if (parent.children[i] !== child) parent.insertBefore(child, parent.children[i] || null);
  });
  for (const child of old.values()) child.remove();
  // An element loses the focus when it moves.
  if (focused !== document.activeElement && parent.contains(focused)) focused.focus({preventScroll: true});
}

function showCluster() {
  const wrong = cluster.health !== 'ok';
  put('health', wrong ? `node ${cluster.node}: ${cluster.health}`
    : `live from node ${cluster.node}, leader ${cluster.leader ?? 'unknown'}, term ${cluster.term}`);
  $('health').className = wrong ? 'wrong' : '';
  list($('members'), cluster.members, m => String(m.id), m => {
    const item = make('li');
    item.append(make('span', 'node ' + colour(m.id)), make('span'), make('span', 'quiet'));
    return item;
  }, (item, m) => {
    const owned = cluster.ranges.filter(range => range.owner === m.id).length;
    set(item.children[0], String(m.id));
    set(item.children[1], m.reachable ? `${m.role}, ${owned} ranges` : `not reachable, ${owned} ranges`);
    item.children[1].className = m.reachable ? '' : 'wrong';
    set(item.children[2], shown(m.address));
  });
  list($('ranges'), cluster.ranges, range => String(range.id), () => make('span'), (cell, range) => {
    set(cell, range.owner === null ? '?' : String(range.owner));
    cell.className = colour(range.owner);
    cell.title = 'range ' + range.id;
  });
  $('ranges').setAttribute('aria-label', cluster.members.map(m =>
    `node ${m.id} owns ${cluster.ranges.filter(range => range.owner === m.id).length}`).join(', ')
    + `, nobody owns ${cluster.ranges.filter(range => range.owner === null).length} of the key ranges`);
}

function showTraffic() {
  const inForce = traffic.rules.filter(rule => !rule.tries);
  const requests = sum(inForce, 'allowedPerSecond') + sum(inForce, 'limitedPerSecond')
    + sum(inForce, 'shadowedPerSecond') + sum(inForce, 'unavailablePerSecond');
  const refused = sum(inForce, 'limitedPerSecond');
  put('requests', count(requests));
  put('refused', part(refused, requests));
  put('inplace', part(sum(inForce, 'inPlacePerSecond'), requests));
  put('median', delay(traffic.medianMs));
  put('p99', delay(traffic.p99Ms));
  if (followedState) {
    past.tokens.push(Math.max(0, followedState.tokens));
    draw('line-tokens', past.tokens, Math.max(1, followedState.limit));
  }
  past.all.push(requests);
  past.refused.push(refused);
  const top = Math.max(1, ...past.all.slice(-steps));
  draw('line-all', past.all, top);
  draw('line-refused', past.refused, top);
  list($('keys'), traffic.keys, key => key.rule + ' ' + key.key, key => {
    const row = make('tr');
    for (const name of ['', '', 'n', 'n', '', 'n', 'n', 'n']) row.append(make('td', name));
    const button = make('button');
    button.title = 'Follow this key';
    button.addEventListener('click', () => follow(key.rule, key.key));
    row.children[0].append(button);
    row.children[4].append(make('meter'), make('span'));
    return row;
  }, (row, key) => {
    set(row.children[0].firstChild, shown(key.key) || '(empty)');
    set(row.children[1], key.rule);
    showRefused(row.children[2], key.refusedPerSecond);
    set(row.children[3], count(key.admittedPerSecond));
    const meter = row.children[4].firstChild;
    meter.max = Math.max(1, key.limit);
    meter.value = Math.max(0, key.tokens);
    meter.setAttribute('aria-label', 'tokens left');
    set(row.children[4].lastChild, `${count(Math.max(0, key.tokens))} of ${count(key.limit)}`);
    set(row.children[5], String(key.holders));
    set(row.children[6], String(key.range));
    set(row.children[7], owner(key));
  });
  $('no-keys').hidden = traffic.keys.length > 0;
  list($('timeline'), [...traffic.timeline].reverse(), entry => entry.atMs + entry.text, entry => {
    const item = make('li');
    const time = make('time');
    time.dateTime = new Date(entry.atMs).toISOString();
    set(time, new Date(entry.atMs).toLocaleTimeString());
    item.append(time, shown(entry.text));
    return item;
  }, () => {});
  // The newest change is not the last one if a node's clock is wrong.
  const changes = traffic.timeline.filter(entry => entry.kind === 'rules').map(entry => entry.text).join();
  if (changes !== ruleChanges) {
    ruleChanges = changes;
    loadRules();
  }
  showRules();
}

function showRefused(cell, number) {
  set(cell, count(number));
  cell.className = number > 0 ? 'n wrong' : 'n';
}

function showRules() {
  const busy = new Map(traffic ? traffic.rules.map(rule => [rule.rule, rule]) : []);
  const known = new Set(rules.map(rule => rule.name));
  const others = [...busy.keys()].filter(name => !known.has(name)).map(name => ({name}));
  // A trial rule is listed below the active one.
  const all = [...rules, ...others];
  const shownRules = all.filter(rule => !rule.tries)
    .flatMap(rule => [rule, ...all.filter(trial => trial.tries === rule.name)]);
  list($('rules'), shownRules, rule => rule.name, () => {
    const row = make('tr');
    for (const name of ['', 'n', 'n', 'n', '']) row.append(make('td', name));
    return row;
  }, (row, rule) => {
    const now = busy.get(rule.name);
    set(row.children[0], rule.tries ? '↳ ' + rule.name : rule.name);
    showRefused(row.children[1], now ? now.limitedPerSecond + now.shadowedPerSecond : 0);
    set(row.children[2], count(now ? now.allowedPerSecond : 0));
    set(row.children[3], count(now ? now.unavailablePerSecond : 0));
    const limits = [];
    if (rule.rate) limits.push(`${count(rule.rate.tokens)} per ${rule.rate.per}, burst ${count(rule.burst)}`);
    if (rule.concurrency) limits.push(`${rule.concurrency} in progress at a time`);
    if (rule.tries) {
      const keys = traffic ? traffic.trialKeys.filter(key => key.rule === rule.name) : [];
      limits.push(`tried beside ${rule.tries}, would refuse ` + (keys.length === 0 ? 'nobody now'
        : keys.map(key => `${shown(key.key)} (${count(key.refusedPerSecond)}/s)`).join(', ')));
    } else if (rule.shadow) limits.push('refuses nobody, only counts');
    set(row.children[4], limits.join('; ') || 'given by the caller');
  });
  list($('rule-names'), rules, rule => rule.name, rule => new Option(rule.name), () => {});
}

function draw(id, values, top) {
  values.splice(0, values.length - steps);
  $(id).setAttribute('points', values.map((value, i) =>
    `${(600 * (i + steps - values.length) / (steps - 1)).toFixed(1)},${(78 - 76 * value / top).toFixed(1)}`
  ).join(' '));
}

function showKey(key) {
  $('followed').hidden = false;
  put('follow-note', '');
  put('followed-name', `${key.rule} ${shown(key.key)}`);
  put('followed-tokens', `${count(Math.max(0, key.tokens))} of ${count(key.limit)} tokens left`);
  put('followed-rates', `· ${count(key.admittedPerSecond)} tokens admitted and `
    + `${count(key.refusedPerSecond)} requests refused a second, `
    + `${key.holders} ${key.holders === 1 ? 'holder' : 'holders'}; `
    + `${owner(key)} owns its range ${key.range}`);
  followedState = key;
}

function showNoKey(note) {
  put('follow-note', note);
  $('followed').hidden = true;
  followedState = undefined;
}

function follow(rule, key) {
  followed = rule === undefined ? undefined : {rule, key};
  $('follow-rule').value = rule ?? '';
  $('follow-key').value = key ?? '';
  $('stop').hidden = !followed;
  showNoKey(followed ? 'Waiting for the nodes …' : '');
  past.tokens = [];
  draw('line-tokens', past.tokens, 1);
  if (reading) reading.abort();
}

const headers = () => token ? {Authorization: 'Bearer ' + token} : {};

async function loadRules() {
  const response = await fetch('/v1/rules', {headers: headers(), cache: 'no-store'}).catch(() => undefined);
  if (response && response.ok) rules = (await response.json()).rules;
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
    await loadRules();
    const name = $('trial-rule').value.trim();
    const rule = rules.find(rule => rule.name === name && !rule.tries);
    if (!rule) throw new Error(`no rule '${name}' is in force`);
    put('trial-result', await change(rule, rules.find(trial => trial.tries === name)));
    $('trial-result').className = 'quiet';
    await loadRules();
  } catch (error) {
    put('trial-result', 'That did not work: ' + shown(error.message));
    $('trial-result').className = 'wrong';
  }
}

function take(event) {
  const data = /^data: (.*)$/m.exec(event);
  if (!data) return;
  const value = JSON.parse(data[1]);
  if (event.startsWith('event: cluster')) { cluster = value; showCluster(); }
  if (event.startsWith('event: traffic')) { traffic = value; showTraffic(); }
  if (event.startsWith('event: key')) showKey(value);
  if (event.startsWith('event: unknown')) showNoKey(`Nothing to show: ${shown(value.reason)}.`);
  $('all').hidden = false;
}

function expectNews() {
  clearTimeout(silence);
  silence = setTimeout(() => reading.abort(new Error(`the node has been silent for ${silentSeconds} seconds`)),
    1000 * silentSeconds);
}

async function read() {
  reading = new AbortController();
  expectNews();
  const query = followed ? '?' + new URLSearchParams(followed) : '';
  const response = await fetch('/v1/events' + query,
    {headers: headers(), signal: reading.signal, cache: 'no-store'});
  if (response.status === 401 || response.status === 403) return askForToken(await response.json());
  if (!response.ok) throw new Error((await response.json()).detail);
  loadRules();
  const stream = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const {value, done} = await stream.read();
    if (done) throw new Error('the node has stopped');
    expectNews();
    const events = (rest + value).split('\n\n');
    rest = events.pop();
    events.forEach(take);
  }
}

function askForToken(problem) {
  clearTimeout(silence);
  put('refusal', token ? problem.detail : '');
  put('health', 'waiting for a token');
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

$('follow').addEventListener('submit', event => {
  event.preventDefault();
  follow($('follow-rule').value, $('follow-key').value);
});
$('stop').addEventListener('click', () => follow());
$('trial').addEventListener('submit', event => {
  event.preventDefault();
  changeTrial(beginTrial);
});
$('end-trial').addEventListener('click', () => changeTrial(endTrial));

(async () => {
  if (!token && document.body.dataset.needsToken === 'true') await askForToken();
  for (;;) {
    try { await read(); } catch (error) {
      const cause = reading.signal.reason ?? error;
      // The reader has chosen another key.
      if (cause.name === 'AbortError' && reading.signal.aborted) continue;
      put('health', `no live data: ${cause.message}. Trying again; every other node shows the same page.`);
      $('health').className = 'wrong';
      await new Promise(done => setTimeout(done, 1000));
    }
  }
})();
