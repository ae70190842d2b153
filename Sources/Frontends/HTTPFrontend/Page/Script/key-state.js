// Loads what the cluster knows about the key whose view is open.

// Each look at a key is an entry in the cluster's log. So only the chosen rule is read every second. The key's past
// and its other rules are read every ten seconds, and a key is looked for in a limited number of rules.
const slowRefresh = 10, probedRules = 24;

// The key whose view is open: {key, rule, …}. If the link names no rule, `rule` is undefined until one is chosen.
//   state, reason         what the events say about the key, or why they say nothing
//   status, statusReason  its limits and terms, or why they could not be read
//   elsewhere             its status in each rule that knows it, by the rule's name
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
  const elsewhere = key === followed?.key ? followed.elsewhere : undefined;
  followed = key === undefined ? undefined : {key, rule, elsewhere, points: [], seconds: 0, edits: 0};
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
  if (subject.rule === undefined) await chooseRule(subject);
  if (subject.rule !== undefined) await loadStatus(subject);
  if (subject.seconds++ % slowRefresh === 0) await Promise.all([loadPast(subject), loadOtherRules(subject)]);
  subject.isLoading = false;
}

// Opens the rule that refuses the key, or else the first one that knows it, and puts that rule into the link.
async function chooseRule(subject) {
  await loadOtherRules(subject);
  const busy = traffic?.keys.find(({key}) => key === subject.key);
  const rank = ([rule, status]) => refusalOf(ruleNamed(rule), subject.key, status)?.rank ?? Number.MAX_VALUE;
  const [first] = [...subject.elsewhere].sort((a, b) => rank(a) - rank(b));
  subject.rule = first?.[0] ?? busy?.rule ?? rulesOfKeys()[0]?.name;
  if (subject !== followed || subject.rule === undefined) return;
  history.replaceState(null, '', placeOfKey(subject.key, subject.rule));
  reading.abort();
}

async function loadStatus(subject) {
  const {edits} = subject;
  let status;
  let statusReason = hasTokens(ruleNamed(subject.rule) ?? {}) ? whyNoPath(subject.key) : 'its rule has no tokens';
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

// Looks for the key in all rules once. After that, it reads only the rules that know it.
async function loadOtherRules(subject) {
  if (!subject.elsewhere) return findRules(subject);
  const {key, elsewhere} = subject;
  await Promise.all([...elsewhere.keys()].filter(rule => rule !== subject.rule).map(async rule => {
    const status = await get(pathOf({rule, key}), silentSeconds).catch(() => undefined);
    if (elsewhere.has(rule)) elsewhere.set(rule, status);
  }));
}

// A rule knows a key that has a state or past usage there, that it refuses, or that somebody has changed there.
async function findRules(subject) {
  const {key} = subject, isReadable = !whyNoPath(key) && !isDown();
  const read = path => isReadable ? get(path, silentSeconds).catch(() => undefined) : undefined;
  const changes = (await read('/v1/keys/history?' + new URLSearchParams({key, top: mostChanges})))?.changes ?? [];
  const isNamed = ({name}) => changes.some(change => change.rule === name) || refusalsOf(name, key) > 0;
  const probed = rulesOfKeys().filter((rule, i) => i < probedRules || isNamed(rule)).slice(0, 2 * probedRules);
  const answers = await Promise.all(probed.map(async rule => {
    const there = {rule: rule.name, key}, status = await read(pathOf(there));
    const isKnown = status && (!isBlank(status) || isNamed(rule)
      || hasWindows(rule) && (await read(pathOf(there, '/usage') + '&per=all&partial=true'))?.usage.length > 0);
    return isKnown ? [[rule.name, status]] : [];
  }));
  subject.elsewhere = new Map(answers.flat());
  show();
  if (subject.elsewhere.size > 0 || !isReadable) return;
  keysMeantBy(key).then(keys => subject.similar = keys).then(show);
}
