// The change of a key's plan, in its rule and in the others that have plans.

function planEditor(status, rule) {
  const [quota] = quotasOf(status).filter(quota => !quota.sliding), zone = zoneOf(rule, status);
  const plans = {options: [...Object.keys(rule.plans).map(name => [name]), ['No stored plan', '']],
    note: name => sentence(inWords(limitsUnder(rule, name)))};
  const beginnings = {
    now: hasTrial(status) ? 'Another plan ends the trial now, and begins a new window. The billing day stays.'
      : 'The key keeps what it has used in the current window.',
    newWindow: 'The current window ends, and stays on the bill. A whole one begins'
      + (calendarOf(rule, status, 'month') ? ', and today becomes the billing day.' : '.')
      + (calendarOf(rule, status, 'year') ? ' With a quota per year, its years begin on today’s date.' : ''),
    windowEnd: quota?.resetsAt && `It keeps its plan until ${dayAndClock(quota.resetsAt, zone)}.`,
  };
  const isNow = ({begins}) => begins !== 'windowEnd', others = otherRulesWithPlans();
  return {
    title: 'Change the plan', submit: 'Store',
    about: [status.quota && 'This key has its own quota, which ends with its stored plan.',
      status.cap !== undefined && 'Its cap on overage holds under every plan.'].filter(Boolean).join(' '),
    fields: [
      {name: 'plan', label: 'Plan', ...plans, value: status.planStored ? status.plan : ''},
      {name: 'begins', label: 'Begins', note: begins => beginnings[begins], options: [['Now', 'now'],
        hasWindows(rule) && ['Now, with a new window', 'newWindow'],
        beginnings.windowEnd && ['When the window ends', 'windowEnd']]},
      {name: 'ends', label: 'Ends', when: isNow, value: 'never',
        note: ends => ends === 'planned' ? dayAndClock(status.until, zone) : ends === 'never' && status.until
          ? `This cancels the planned end on ${dayAndClock(status.until, zone)}.` : '',
        options: [['Never', 'never'], status.until && ['As planned', 'planned'], ['After some days', 'days'],
          ['On a date', 'date'], hasWindows(rule) && ['When the window ends', 'windowEnd']]},
      {name: 'days', label: 'Days', value: '14', isNumber: true, isRequired: true,
        when: values => isNow(values) && values.ends === 'days'},
      {name: 'date', label: `When this day begins in ${zone}`, type: 'date', isRequired: true,
        when: values => isNow(values) && values.ends === 'date'},
      {name: 'next', label: 'Then', ...plans, value: status.then ?? '',
        when: values => isNow(values) && values.ends !== 'never'},
      {name: 'thenNewWindow', type: 'checkbox', label: 'Then begin a new window',
        value: !status.until || Boolean(status.thenNewWindow),
        note: () => 'The next plan then begins with a whole quota, as after a trial.',
        when: values => isNow(values) && hasWindows(rule) && !['never', 'windowEnd'].includes(values.ends)},
      ...others.map(other => alsoField(other, status.plan)),
    ],
    change: values => withOtherRules(planChange(values, status, rule), values, others, status),
  };
}

const hasTrial = status => status.thenNewWindow && status.overage === undefined;

// A key's own quota once a plan is stored for it. It ends if that replaces another one.
const quotaAfter = (status, plan) => status?.planStored && status.plan !== plan ? undefined : status?.quota;

function planChange({plan, begins, ends, days, date, next, thenNewWindow}, status, rule) {
  const own = quotaAfter(status, plan);
  if (begins === 'windowEnd') {
    return {body: {until: 'windowEnd', then: plan || null}, done: `When the window ends, it gets ${planName(plan)}.`,
      question: downgradeQuestion(limitsUnder(rule, plan, status.planStored ? own : undefined), status, rule,
        'When the window ends')};
  }
  const zone = zoneOf(rule, status), body = {plan: plan || null};
  let done = plan ? `The plan ${plan} is stored.` : 'It has no stored plan now.';
  if (ends !== 'never') {
    body.until = ends === 'days' ? wholeNumber(days, 1) + 'd' : ends === 'date' ? startOfDay(date, zone)
      : ends === 'planned' ? status.until : ends;
    body.then = next || null;
    if (ends !== 'windowEnd' && hasWindows(rule)) body.thenNewWindow = thenNewWindow;
  }
  if (begins === 'newWindow') {
    body.newWindow = true;
    // A whole month needs today as its billing day, and a whole year needs this month too.
    if (limitsUnder(rule, plan, own).quota.some(({per}) => per === 'year')) {
      body.startMonth = monthOfYear(clusterTime(status), zone);
    }
    if (body.startMonth || calendarOf(rule, status, 'month')) body.startDay = dayOfMonth(clusterTime(status), zone);
    done += ' A new window has begun' + (body.startDay ? `, and its billing day is ${body.startDay}.` : '.');
  }
  const ask = (name, quota, from, when) => downgradeQuestion(limitsUnder(rule, name, quota), from, rule, when);
  const isWhole = body.newWindow || hasTrial(status) && plan !== status.plan;
  const question = ask(plan, own, isWhole ? {...status, limits: []} : status)
    ?? (body.until && ask(next, next && next === plan ? own : undefined,
      {...status, plan, quota: own, ...body.thenNewWindow && {limits: []}}, 'When the plan ends'));
  return {body, done, isOnce: body.newWindow, question};
}

// Beside the rules that know the key, a change of plan offers only the first ones.
const offeredRules = 24;

// The other rules with plans, as {rule, status}. The status is undefined if the rule does not know the key.
function otherRulesWithPlans() {
  const {elsewhere = new Map()} = followed;
  return rulesOfKeys().filter((rule, i) => rule.plans && rule.name !== followed.rule
    && (i < offeredRules || elsewhere.has(rule.name))).map(rule => ({rule, status: elsewhere.get(rule.name)}));
}

// The box that makes the same change in another rule. It begins ticked if the key has the same plan in both rules.
const alsoField = ({rule, status}, plan) => ({
  ...alsoBox(rule.name), value: status?.plan === plan,
  note: (_, values) => (status ? `It has ${planName(status.plan)} there.` : 'It is new there.')
    + ` It would get ${inWords(limitsUnder(rule, values.plan, quotaAfter(status, values.plan)))}.`,
  when: ({plan, begins, ends, next}) => mayChangeKeys(rule.name)
    && [plan, begins !== 'windowEnd' && ends !== 'never' && next].every(name => !name || rule.plans[name]),
});

// Adds the chosen rules to a change of plan. There the plan ends at the same moment, whatever their windows are.
function withOtherRules(change, values, others, ownStatus) {
  const chosen = others.filter(other => values['also-' + other.rule.name] && alsoField(other).when(values));
  const changes = chosen.map(({rule, status = {limits: []}}) => {
    const begins = values.begins === 'newWindow' && !hasWindows(rule) ? 'now' : values.begins;
    return {rule: rule.name, ...planChange({...values, begins}, {...status, until: ownStatus.until}, rule)};
  });
  const asked = [{rule: followed.rule, ...change}, ...changes].filter(({question}) => question);
  const question = changes.length === 0 || asked.length === 0 ? change.question : {confirm: 'Downgrade',
    lines: asked.flatMap(({rule, question}) => [`This is a downgrade in ${rule}.`, ...question.lines.slice(1)])};
  const unchanged = others.filter(other => other.status && !chosen.includes(other)
    && (other.status.plan ?? '') !== values.plan).map(({rule, status}) => `${planName(status.plan)} in ${rule.name}`);

  // After a duration, all plans end together anyway, since the request has one time.
  const until = changes.length > 0 && change.body.until === 'windowEnd' ? endOfWindow(values) : change.body.until;
  const whole = together(change, changes.map(({rule, body}) => ({rule, ...body, until})));
  return {...whole, question, isOnce: [change, ...changes].some(({isOnce}) => isOnce),
    done: whole.done + (unchanged.length > 0 ? ` It still has ${unchanged.join(', and ')}.` : '')};
}

// When the window of the followed key's longest quota ends, after a change of its plan.
function endOfWindow({plan, begins}) {
  const {status} = followed, name = begins === 'windowEnd' ? status.plan : plan;
  const quotas = limitsUnder(followedRule(), name, quotaAfter(status, name)).quota.filter(quota => !quota.sliding)
    .sort((a, b) => lengthOf(b.per) - lengthOf(a.per));
  const end = begins !== 'newWindow' && quotasOf(status).find(({per}) => per === quotas[0]?.per)?.resetsAt;
  if (end) return end;
  throw new Error('the other rules cannot follow a window that has not begun: choose another end, or untick them');
}
