// Reads `GET /v1/events`, and keeps what it says.

// A node sends something every second. A stalled node keeps its connections open.
const silentSeconds = 5;
const keptMs = 15 * 60000;

// What the node has sent. While `outage` says why nothing arrives, none of it is shown as the present.
let cluster, traffic, rules, ruleHistory, samples = [], outage;
let reading, silence, ruleChanges;

async function loadRules() {
  try {
    [{rules}, {changes: ruleHistory}] = await Promise.all(
      [get('/v1/rules?homes=true'), get('/v1/history?top=' + mostRuleChanges)]);
  } catch {
    // The next event about the traffic tries again.
    ruleChanges = undefined;
  }
  // A key that a link has opened waits for the rules.
  if (followed?.seconds === 0) refreshFollowed();
  show();
}

function takeSamples(news) {
  const now = Date.now();
  const fresh = news.map(sample => ({...sample, at: now - sample.ageMs}));
  // A new connection brings the past again. A node that has restarted brings only the end of it.
  samples = [...samples.filter(old => old.at > now - keptMs && old.at < fresh[0].at - 500), ...fresh];
  // A node is missing from the time when it first counted, until it is no longer a member.
  let most = 0;
  for (const sample of samples) sample.expected = most = Math.max(most, sample.nodes);
}

// A team gets no history of the cluster's totals. Its chart has the sums of its rules since the page was opened.
function takeTeamSample() {
  const total = field => sum(traffic.rules.filter(rule => !rule.tries), rule => rule[field]);
  takeSamples([{ageMs: 0, nodes: traffic.nodes.length, limitedPerSecond: total('limitedPerSecond'),
    allowedPerSecond: total('allowedPerSecond') + total('shadowedPerSecond'),
    unavailablePerSecond: total('unavailablePerSecond')}]);
}

function takeTraffic(value) {
  traffic = value;
  if (teamPrefixes()) takeTeamSample();
  placeKeys();
  if (followed) refreshFollowed();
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
  const query = !followed?.rule || followed.isRefused ? ''
    : '?' + new URLSearchParams({rule: followed.rule, key: followed.key});
  const response = await request('/v1/events' + query, {signal: reading.signal});
  if (response.status === 401 || response.status === 403 && !query) return askForToken(await response.json());
  if (!response.ok) {
    const {detail = 'the answer has the status ' + response.status} = await response.json().catch(() => ({}));
    if (!query || ![400, 403, 414, 431].includes(response.status)) throw new Error(detail);
    // Only the key is wrong, or it is another team's.
    Object.assign(followed, {reason: detail, isRefused: true});
    return;
  }
  ruleChanges = undefined;
  scopes = response.headers.get('Millrace-Scopes')?.split(' ');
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

// Reads the events for ever, through all failures.
async function listen() {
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
}
