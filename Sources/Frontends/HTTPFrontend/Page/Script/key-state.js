// Loads what the cluster knows about the key whose view is open.

// Each look at a key is an entry in the cluster's log. So only the chosen rule is read every second. The key's past
// and its other rules are read every ten seconds.
const slowRefresh = 10;

// The key whose view is open: {key, rule, …}. If the link names no rule, `rule` is undefined until one is chosen.
//   state, reason         what the events say about the key, or why they say nothing
//   status, statusReason  its limits and terms, or why they could not be read
//   elsewhere             its status in each rule that knows it, by the rule's name
//   visitors              if it is an address: the node's matches under the key of a proxy's visitors from there
//   searchDoubt           why those may lack a rule
//   usage, changes        the answers about its past, with one for each period; a failed one has a `reason`
//   similar               the keys that the reader may have meant, if no rule knows this one
//   points                the tokens that it had left, for each second of the last minute
let followed;

const followedRule = () => ruleNamed(followed.rule);
const followedStatus = () => outage || isDown() ? undefined : followed.status;
const followedZone = () => followed.status ? zoneOf(followedRule() ?? {}, followed.status) : 'UTC';

// Opens a key. Without arguments, it closes the open one.
function follow(key, rule) {
  if (key === followed?.key && rule === followed?.rule) return;
  const {elsewhere, visitors = []} = key === followed?.key ? followed : {};
  followed = key === undefined ? undefined : {key, rule, elsewhere, visitors, points: [], seconds: 0, edits: 0};
  if (followed) refreshFollowed();
  // The next request for events names the key.
  reading?.abort();
}

// Why a key has no path of its own; empty if it has one.
function whyNoPath(key) {
  // Lists cut long keys off, and the beginning of a key is another key.
  if (key.endsWith('…') && new Blob([key]).size > 252) return 'only its beginning is known';
  return key === '' ? 'a browser cannot ask about this key' : '';
}

// The tokens that the key has left, and its nearest limit; undefined if they are not known.
function followedTokens() {
  const {state} = followed, status = followedStatus();
  if (status?.blockedUntil || hasAccounts(followedRule() ?? {})) {
    const [nearest] = (status?.limits ?? []).filter(limit => !neverRefuses(limit))
      .sort((a, b) => a.remaining - b.remaining);
    return nearest && {tokens: status.remaining, limit: nearest.limit};
  }
  return state && !doubtAbout(state) ? {tokens: Math.max(0, state.tokens), limit: state.limit} : undefined;
}

// Called once a second.
async function refreshFollowed() {
  const subject = followed;
  if (!rules || !cluster) return;
  subject.points = [...subject.points.slice(-60), {at: Date.now(), tokens: followedTokens()?.tokens}];
  if (subject.isLoading || document.hidden && subject.seconds > 0) return;
  subject.isLoading = true;
  const isSearch = subject.rule === undefined;
  if (isSearch) await chooseRule(subject);
  if (subject.rule !== undefined) await loadStatus(subject);
  if (subject.seconds++ % slowRefresh === 0) await Promise.all([loadPast(subject), isSearch || loadOtherRules(subject)]);
  subject.isLoading = false;
}

// Opens the rule that has refused the key last, or else the first one that knows it, and puts that rule into the link.
async function chooseRule(subject) {
  const [first] = await loadOtherRules(subject);
  if (first?.ofVisitors) return subject === followed && location.replace(placeOfKey(first.key, first.rule));
  subject.rule = first?.rule ?? traffic?.keys.find(({key}) => key === subject.key)?.rule ?? rulesOfKeys()[0]?.name;
  if (subject !== followed || subject.rule === undefined) return;
  history.replaceState(null, '', placeOfKey(subject.key, subject.rule));
  reading.abort();
}

async function loadStatus(subject) {
  const {edits} = subject;
  let status;
  let statusReason = ruleNamed(subject.rule) ? whyNoPath(subject.key) : 'there is no such rule';
  try {
    if (!statusReason) status = await get(pathOf(subject), silentSeconds);
  } catch (error) {
    statusReason = error.message;
  }
  // The answer to a change that was made meanwhile is newer.
  if (edits !== subject.edits) return;
  // The result of the last change no longer holds once the plan or the block has changed by another cause.
  const terms = ({plan, blockedUntil}) => [plan, Boolean(blockedUntil)].join();
  if (status && subject.status && terms(status) !== terms(subject.status)) subject.result = undefined;
  takeStatus(subject, status, statusReason);
  if (status && subject === followed) makeLinkable(subject);
  show();
}

// Gives the address a name for a typed key that can be passed on: its fingerprint, or the key if the rule lists it so.
function makeLinkable({key, rule, status}) {
  const name = status.key ?? (isBlank(status) ? undefined : key), place = '#' + new URLSearchParams({key: name, rule});
  if (name !== undefined && typedTexts.includes(key) && location.hash.includes('typed=')) {
    history.replaceState(null, '', place);
  }
}

function takeStatus(subject, status, statusReason) {
  Object.assign(subject, {status, statusReason});
  const {rule, elsewhere} = subject;
  if (status && (!isBlank(status) || elsewhere?.has(rule))) elsewhere?.set(rule, status);
}

async function loadPast(subject) {
  if (!subject.status) return;
  const {rule, key, edits} = subject, read = path => get(path).catch(error => ({reason: error.message}));
  const usagePath = pathOf(subject, '/usage') + '&partial=true';
  const [changes, ...usage] = await Promise.all([
    read('/v1/keys/history?' + new URLSearchParams({rule, key, top: mostChanges})),
    // Each period is kept for another time, so each is asked for by itself.
    ...periodsOf(ruleNamed(rule) ?? {}).map(async per => ({per, ...await read(`${usagePath}&per=${per}`)})),
  ]);
  if (edits === subject.edits) Object.assign(subject, {usage, changes});
  show();
}

// Asks which rules know the key, and returns the node's matches. Rules keep their places, so that no tab moves.
async function loadOtherRules(subject) {
  const {key, edits} = subject, isReadable = !whyNoPath(key) && !isDown();
  const {matches = [], incomplete, reason} = !isReadable ? {}
    : await get('/v1/key/find?key=' + encodedKey(key), silentSeconds).catch(error => ({reason: error.message}));
  subject.elsewhere ??= new Map();
  // The answer to a change that was made meanwhile is newer.
  if (edits !== subject.edits) return [];
  subject.searchDoubt = reason ?? (incomplete && 'not all nodes could be asked');
  subject.visitors = matches.filter(match => match.ofVisitors);
  for (const rule of subject.elsewhere.keys()) subject.elsewhere.set(rule, undefined);
  for (const {rule, state, ofVisitors} of matches) if (!ofVisitors) subject.elsewhere.set(rule, state);
  show();
  if (matches.length === 0 && isReadable && !subject.similar) {
    keysMeantBy(key).then(keys => subject.similar = keys).then(show);
  }
  return matches;
}
