// The view of one key: its rules, what it has used of its limits, and its traffic.

// A key's further rules are in a list.
const mostTabs = 12;

function showKeyView() {
  const status = followedStatus();
  put('followed-name', shownKey(followed.key));
  for (const part of [showRulesOfKey, showHint, showStanding, showLimits, showSlots, showRefusals, showKeyTraffic,
    showTerms, showUsage, showChanges]) part(status);
}

// A few words about a key in one rule, such as "pro · 85 % used".
function summaryOf(status, refusal) {
  const [quota] = quotasOf(status), {slots, refusalCount} = status;
  const usage = refusal ? 'refused: ' + refusal.brief
    : quota?.usedPercent !== undefined ? `${quota.usedPercent} % used`
    : status.remaining !== null ? count(status.remaining) + ' left'
    : slots ? `${exact(slots.held)} of ${plural(slots.limit, 'slot')} held` : 'unlimited';
  return [status.plan, usage, !refusal && refusalCount && plural(refusalCount, 'refusal')].filter(Boolean).join(' · ');
}

function showRulesOfKey(status) {
  const known = new Map(followed.elsewhere);
  if (followed.rule !== undefined) known.set(followed.rule, status);
  const own = [...known].map(([rule, state]) => ({rule, state, key: followed.key}))
    .filter(({rule}, i) => i < mostTabs || rule === followed.rule);
  const tabs = [...own, ...followed.visitors.slice(0, mostTabs)];
  list($('key-rules'), tabs, ({key, rule}) => placeOfKey(key, rule), ({key, rule, ofVisitors}) => {
    const tab = link(make('b', '', shown(rule) + (ofVisitors ? `, as ${shownKey(key)}` : '')), placeOfKey(key, rule));
    tab.append(make('span', 'note'));
    return tab;
  }, (tab, {key, rule, state, ofVisitors}) => {
    tab.ariaCurrent = rule === followed.rule && !ofVisitors ? 'page' : null;
    const isKnown = state && !outage && !isDown(), refusal = isKnown && refusalOf(ruleNamed(rule), key, state);
    tab.className = refusal ? 'refuses' : '';
    set(tab.lastChild, isKnown ? summaryOf(state, refusal) : '\u00a0');
  });
  const further = [...known.keys()].filter(name => !own.some(({rule}) => rule === name));
  const others = [...rulesOfKeys(), ...(rules ?? []).filter(hasOnlySlots)].filter(({name}) => !known.has(name));
  offer($('other-rule'), [[further.length > 0 ? `In ${exact(further.length)} more` : 'In another rule', ''],
    ...further.map(name => [name]), ...others.map(({name}) => [further.length > 0 ? name + ' (unused)' : name, name])]);
  $('other-rule').hidden = further.length + others.length === 0;
}

const isAboutToBeBlocked = status => followedRule()?.blockFor && status?.limits.some(isUsedUp);

function hintAbout(status) {
  if (status?.visitorKey) return 'Behind a reverse proxy, visitors from this address have the key';
  if (isBlank(status) && followed.elsewhere?.has(followed.rule) === false) {
    if (followed.searchDoubt) return `Other rules may know this key: ${shown(followed.searchDoubt)}.`;
    return followed.elsewhere.size + followed.visitors.length > 0
      ? `No usage, plan or block is stored for this key in ${followed.rule}.`
      : 'No usage, plan or block is stored for this key. ' + (followed.similar?.length ? 'Did you mean:'
      : 'Check its spelling.');
  }
  return isAboutToBeBlocked(status)
    ? 'Without tokens, its next request blocks it, even after “Unblock”. Reset its usage, or grant it tokens.' : '';
}

function showHint(status) {
  put('hint-text', hintAbout(status));
  $('followed-hint').hidden = !hintAbout(status);
  const keys = status?.visitorKey ? [status.visitorKey] : followed.elsewhere?.size > 0 ? [] : followed.similar ?? [];
  list($('similar'), keys, key => key, key => make('li', '', link(shownKey(key), placeOfKey(key))));
}

// Why the key's tokens are unknown; empty if they are known or still being read.
function doubtAboutFollowed() {
  if (rules && followed.rule === undefined && rulesOfKeys().length === 0) return 'No rule has a rate or a quota.';
  if (outage || isDown()) return doubtAbout();
  // A key's quotas have no owner.
  const isAccount = hasAccounts(followedRule() ?? {});
  const reason = isAccount ? followed.statusReason : followed.reason;
  return reason ? sentence(reason) + '.' : !isAccount && followed.state ? doubtAbout(followed.state) : '';
}

function endOf(limit) {
  const isWindow = limit.kind === 'quota' && !limit.sliding;
  if (!limit.resetsAt) return isWindow ? 'the window begins with the next request' : 'full';
  return !isWindow ? 'full in ' + span(limit.resetAfterMs)
    : `ends in ${span(limit.resetAfterMs)}, on ${dayAndClock(limit.resetsAt, followedZone())}`;
}

const reservedOf = ({reserved}) => reserved && `${exact(reserved)} of the used tokens only reserved`;

const overageOf = ({overage, overageLimit}) => overage !== undefined
  && (overageLimit === undefined ? exact(overage) : `${exact(overage)} of ${exact(overageLimit)}`) + ' overage used';

const nameOfQuota = quota => `Quota per ${period(quota.per)}${quota.sliding ? ', sliding' : ''}`;

// The view leads with the longest quota, since that is what a customer pays for. A key without one leads with its rate.
function showStanding(status) {
  const [quota] = quotasOf(status), left = followedTokens(), doubt = doubtAboutFollowed();
  const isUnlimited = status?.limits.length === 0, refusal = refusalOf(followedRule(), followed.key, status);
  $('standing-card').hidden = Boolean(status) && hasOnlySlots(followedRule() ?? {});
  put('h-standing', quota ? nameOfQuota(quota) : left && !isUnlimited ? 'Rate' : 'Limits');
  put('followed-alarm', status?.blockedUntil ? 'Blocked until ' + dayAndClock(status.blockedUntil, followedZone())
    : refusal ? `Its requests are refused: ${refusal.text}.` : '');
  if (quota?.tokens === 0) put('followed-tokens', plural(quota.credits ?? 0, 'credit') + ' left', '');
  else if (quota) put('followed-tokens', `${exact(quota.used)} of ${exact(quota.tokens)} used`, '');
  else if (isUnlimited) put('followed-tokens', 'Unlimited', '');
  else if (left) put('followed-tokens', `${exact(left.tokens)} of ${exact(left.limit)} tokens left`, '');
  else put('followed-tokens', doubt ? 'Tokens unknown' : 'Looking …', 'unknown');
  put('followed-share', quota?.usedPercent === undefined ? '' : quota.usedPercent + ' %', quota ? toneOf(quota) : '');
  $('followed-bar').hidden = !(quota?.tokens > 0);
  if (quota) fillBar($('followed-bar'), shareOf(quota), toneOf(quota));
  put('follow-note', !quota ? doubt : [
    quota.tokens === 0 ? exact(quota.used) + ' used'
      : exact(quota.remaining) + ' left' + (quota.credits ? `, ${exact(quota.credits)} of them credits` : ''),
    quota.tokens > 0 && quota.fromCredits && `credits have paid for ${exact(quota.fromCredits)}`, reservedOf(quota),
    overageOf(quota), endOf(quota),
  ].filter(Boolean).join(' · '));
}

// The limits beside the one that leads.
function showLimits(status) {
  const [first, ...others] = quotasOf(status), rate = status?.limits.find(limit => limit.kind === 'rate');
  list($('limits'), first && rate ? [...others, rate] : others, limit => limit.per ?? 'rate', () => make('li', '',
    make('span'), make('span', 'n'), make('div', 'bar', make('div')), make('span', 'note'),
  ), (row, limit) => {
    const [name, figure, bar, note] = row.children, tokens = limit.tokens ?? limit.limit;
    const speed = limit === rate && limitsUnder(followedRule() ?? {}, status.plan).rate;
    set(name, limit !== rate ? nameOfQuota(limit) : !speed || followedRule().overrides?.[followed.key] ? 'Rate'
      : `Rate, ${exact(speed.tokens)} per ${period(speed.per)}`);
    set(figure, `${exact(limit.used)} of ${exact(tokens)} used`);
    fillBar(bar, shareOf(limit), toneOf(limit));
    set(note, sentence(limit === rate ? 'its bucket is ' + endOf(limit)
      : [reservedOf(limit), overageOf(limit), endOf(limit)].filter(Boolean).join(' · ')));
  });
}

function describeRefusal({refusedBy, per, capped, cost}) {
  if (refusedBy === 'slots') return 'A request for a slot, refused since all were taken';
  const reason = {room: 'for lack of memory for new keys'}[refusedBy]
    ?? (capped ? 'for lack of overage' : `by its ${refusedBy}`) + (per ? ' per ' + period(per) : '');
  return `A request for ${plural(cost, 'token')}, refused ${reason}`;
}

function showRefusals(status) {
  const refusals = status?.recentRefusals ?? [];
  $('refusals-card').hidden = refusals.length === 0;
  put('refusal-count', !(status?.refusalCount > refusals.length) ? '' : `${plural(status.refusalCount, 'request')} `
    + `refused since ${dayAndClock(status.refusedSince, followedZone(), {second: '2-digit'})}`);
  // Two refusals can be alike, so the rows go by their place.
  list($('refusals'), [...refusals.keys()], String, () => make('li', '', make('span'), make('span', 'note')),
    (row, i) => {
      set(row.firstChild, shown(describeRefusal(refusals[i])));
      set(row.lastChild, dayAndClock(refusals[i].at, followedZone(), {second: '2-digit'}));
    });
}

function showKeyTraffic(status) {
  const {state, points} = followed, left = followedTokens();
  $('key-traffic-card').hidden = Boolean(followed.reason) || followed.rule === undefined;
  put('key-traffic', !state || outage ? '\u00a0' : `${count(state.admittedPerSecond)} tokens spent/s, `
    + `${count(state.refusedPerSecond)} requests refused/s` + (hasAccounts(followedRule() ?? {}) ? ''
    : `. Owned by node ${state.owner} (range ${state.range})`
      + (state.holders > 0 ? `, ${plural(state.holders, 'allowance')} lent` : '')));
  $('followed-chart').hidden = Boolean(status?.limits.every(neverRefuses));
  drawChart($('followed-chart'), {points, ms: 60000, least: Math.max(1, left?.limit ?? state?.limit ?? 0),
    series: [{label: 'Tokens left', tone: 'allowed', value: point => point.tokens}]});
}

on('other-rule', 'change', ({target}) => {
  if (target.value) location.hash = placeOfKey(followed.key, target.value);
  target.value = '';
});
