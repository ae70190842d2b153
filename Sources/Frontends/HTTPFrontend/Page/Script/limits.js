// What rules, plans and the states of keys say.

const hasAccounts = rule => Boolean(rule.quota?.length || rule.plans || rule.blockFor);
const hasTokens = rule => Boolean(rule.rate) || hasAccounts(rule);
const hasOnlySlots = rule => Boolean(rule.concurrency) && !hasTokens(rule);

function quotaOf({tokens, per, timeZone = 'UTC', startDay = 1, startMonth = 1, sliding}) {
  const start = [1, 'monday'].includes(startDay) && startMonth === 1 ? ''
    : per === 'week' ? sentence(startDay) : per === 'year' ? yearStart(startMonth, startDay) : 'day ' + startDay;
  const notes = [sliding && 'sliding', timeZone === 'UTC' ? '' : timeZone, start && 'from ' + start].filter(Boolean);
  return `quota ${exact(tokens)} per ${period(per)}` + (notes.length ? ` (${notes.join(', ')})` : '');
}

// An overage is a number, or "unlimited".
const overageInWords = overage => overage === 'unlimited' ? 'unlimited overage' : 'overage up to ' + exact(overage);

// The rate, the quotas and the overage of a rule or a plan.
function limitsOf({rate, burst, quota = [], overage}) {
  const parts = rate ? [`${exact(rate.tokens)} per ${period(rate.per)}`] : [];
  if (rate && burst !== rate.tokens) parts.push(`burst ${exact(burst)}`);
  return [...parts, ...quota.map(quotaOf), ...overage === undefined ? [] : [overageInWords(overage)]];
}

const ruleNamed = name => rules?.find(rule => rule.name === name);

// The rules in which a key can be looked up. Those with quotas, plans or blocks come first.
const rulesOfKeys = () => (rules ?? []).filter(rule => hasTokens(rule) && !rule.tries)
  .sort((a, b) => hasAccounts(b) - hasAccounts(a));

// The quotas of a rule, and then those of its plans.
const allQuotasOf = rule => [rule, ...Object.values(rule.plans ?? {})].flatMap(({quota = []}) => quota);

// The periods for which a rule keeps usage, the longest first.
const periodsOf = rule => [...new Set([...allQuotasOf(rule).filter(quota => !quota.sliding).map(quota => quota.per),
  ...rule.usageBy ? [rule.usageBy] : []])].sort((a, b) => lengthOf(b) - lengthOf(a));
const hasWindows = rule => periodsOf(rule).length > 0;

// The limits of a key with this plan, and with its `own` quotas such as ["50000/month"]: {rate, burst, quota,
// overage}.
function limitsUnder(rule, planName, own) {
  const plan = rule.plans?.[planName] ?? {}, {rate, burst} = plan.rate || plan.unlimited ? plan : rule;
  const quota = own?.map(text => text.split('/')).map(([tokens, per]) => ({tokens: Number(tokens), per}));
  const {overage = plan.quota || plan.unlimited ? undefined : rule.overage} = plan;
  return {rate, burst, quota: quota ?? plan.quota ?? (plan.unlimited ? [] : rule.quota ?? []), overage};
}

const hasOverage = rule => [rule, ...Object.values(rule.plans ?? {})].some(({overage}) => overage !== undefined);

const inWords = limits => limitsOf(limits).join(', ') || 'no limit';

// Whether the limits `after` refuse some traffic that the limits `before` admit.
function isLower(after, before) {
  const speed = ({rate}) => rate ? rate.tokens / lengthOf(rate.per) : Infinity;
  // The most tokens that `before` admits in a period. A day's quota counts 31 times in a month.
  const most = per => Math.min(...before.quota.map(old => old.tokens * Math.ceil(lengthOf(per) / lengthOf(old.per))));
  const total = ({quota, overage = 0}) => overage === 'unlimited' || quota.length === 0 ? Infinity
    : overage + Math.max(...quota.map(({tokens}) => tokens));
  return speed(after) < speed(before) || after.burst < before.burst || before.overage && total(after) < total(before)
    || after.quota.some(quota => quota.tokens < most(quota.per));
}

// Whether unlimited overage follows a limit in a key's state. Its `remaining` then has only what is paid for.
const neverRefuses = ({overage, overageLimit}) => overage !== undefined && overageLimit === undefined;
const isUsedUp = limit => limit.remaining === 0 && !neverRefuses(limit);

// The quotas in a key's state, the longest first. `tokens` is the quota with its grants, without credits and overage.
const quotasOf = status => (status?.limits ?? []).filter(limit => limit.kind === 'quota')
  .map(limit => ({...limit,
    tokens: limit.limit - (limit.credits ?? 0) - (limit.fromCredits ?? 0) - (limit.overageLimit ?? 0)}))
  .sort((a, b) => lengthOf(b.per) - lengthOf(a.per));

// Why a rule refuses a key, as {brief, text}; undefined if it does not. The reason that lasts longest counts. A key
// with tokens left is refused too if its requests cost more, which only the traffic shows.
function refusalOf(rule, key, status) {
  if (!status || !rule || rule.shadow) return undefined;
  const spent = quotasOf(status).find(isUsedUp), perSecond = refusalsOf(rule.name, key);
  const isNearRate = status.limits.find(limit => limit.remaining === status.remaining)?.kind === 'rate';
  const isBan = rule.keepWindows === 0 || rule.plans?.[status.plan]?.addresses !== undefined;
  const reasons = [
    status.blockedUntil && ['blocked', 'it is blocked'],
    spent && (spent.overageLimit ? ['overage used up', 'its overage is used up']
      : spent.tokens === 0 && isBan ? ['banned', 'its quota is 0, which is a ban']
      : spent.tokens === 0 ? ['no credits', 'it has no credits']
      : ['quota used up', `the quota per ${period(spent.per)} is used up`]),
    status.slots?.held >= status.slots?.limit && ['no slots', 'all its slots are taken'],
    perSecond > 0 && rule.concurrency && status.remaining !== 0 && ['no slots', 'it has too few slots or tokens left'],
    isNearRate && (status.remaining === 0 || perSecond > 0) && ['over its rate', 'it is over its rate'],
    perSecond > 0 && status.remaining !== null
      && ['too few tokens', `they cost more than the ${plural(status.remaining, 'token')} that it has left`],
  ];
  const reason = reasons.find(Boolean);
  return reason && {brief: reason[0], text: reason[1]};
}

const refusalsOf = (rule, key) =>
  traffic?.keys.find(busy => busy.rule === rule && busy.key === key)?.refusedPerSecond ?? 0;

const toneOf = limit => isUsedUp(limit) ? 'errors' : limit.usedPercent >= 80 ? 'refused' : '';
// How full a limit's bar is. A quota's `used` may have tokens of earlier plans that take nothing of it.
const shareOf = ({used, limit, tokens = limit, usedPercent = Infinity}) =>
  Math.min(used / tokens, (usedPercent + 1) / 100);

// Whether a key has no usage, slots, stored plan, block, terms or refusals, like one that was mistyped.
const isBlank = status => Boolean(status) && !status.planStored && !status.blockedUntil && !status.until
  && !status.credits && !status.quota && !status.startDay && !status.startMonth && !status.timeZone
  && status.cap === undefined && !status.recentRefusals && !status.slots?.parties.length
  && status.limits.every(limit => !limit.used && !limit.previousUsed);

// The quota whose calendar a key has for a period: that of its plan, or else the first one of its rule.
const calendarOf = (rule, status, per) => [...limitsUnder(rule, status.plan).quota, ...allQuotasOf(rule)]
  .find(quota => quota.timeZone && (!per || quota.per === per));

const zoneOf = (rule, status) => status.timeZone
  ?? (calendarOf(rule, status, quotasOf(status)[0]?.per) ?? calendarOf(rule, status))?.timeZone ?? 'UTC';
