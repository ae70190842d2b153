// The changes of a key that the page offers. `openEditor` says what an editor is.

const stillBlocked = status => status.blockedUntil ? ' It is still blocked: choose “Unblock”.' : '';

// The question before a key gets lower limits; undefined if they are not lower. `when` is for a later change.
function downgradeQuestion(after, status, rule, when) {
  const before = limitsUnder(rule, status.plan, status.quota);
  if (!isLower(after, before)) return undefined;
  const spent = !when && !after.overage && quotasOf(status).find(({per, used}) => after.quota.some(
    quota => quota.per === per && quota.tokens <= used));
  return {confirm: 'Downgrade', lines: ['This is a downgrade.', `${when ? 'Before' : 'So far'}: ${inWords(before)}.`,
    `${when ?? 'From now on'}: ${inWords(after)}.`, spent && `It has used ${exact(spent.used)} already, so it will be `
      + `refused until the window ends${status.credits ? ', once its credits are spent' : ''}.`]};
}

function quotaEditor(status, rule) {
  const periods = [...new Set(allQuotasOf(rule).map(quota => quota.per))];
  const own = limitsUnder({}, null, status.quota).quota;
  return {
    title: 'Give the key its own quota', submit: 'Store',
    about: 'Its own quota replaces all quotas of its plan, now and in later windows. Leave all fields empty to use '
      + 'those of the plan again.',
    fields: periods.map(per => ({name: per, label: 'Tokens per ' + period(per), isNumber: true,
      value: own.filter(quota => quota.per === per).map(quota => exact(quota.tokens))[0]})),
    change(values) {
      const texts = periods.filter(per => values[per]).map(per => `${wholeNumber(values[per])}/${per}`);
      const quota = texts.length > 0 ? texts : null;
      return {body: {quota}, question: downgradeQuestion(limitsUnder(rule, status.plan, quota), status, rule),
        done: quota ? 'Its own quota is stored.' : 'It has the quota of its plan again.'};
    },
  };
}

const capEditor = (status, rule) => ({
  title: 'Cap the overage', submit: 'Store',
  about: `${sentence(allowedOverage(status, rule))}. A cap only lowers that, and stays when the plan changes.`,
  fields: [{name: 'cap', label: 'The most overage in a window; empty for no cap', isNumber: true,
    value: status.cap === undefined ? '' : exact(status.cap)}],
  change: ({cap}) => ({body: {cap: cap ? wholeNumber(cap) : null},
    done: cap ? 'The cap is stored.' : 'It has no cap.'}),
});

const calendarAbout = 'The open window keeps its end. The next one may be shorter, and then has fewer tokens.';

// A choice of the numbers from 1 to `last`, or of none.
const calendarOptions = (last, text) =>
  [['That of its plan or rule', ''], ...Array.from({length: last}, (_, i) => [text(i + 1), `${i + 1}`])];

const dayField = status => ({name: 'day', label: 'Day of the month', value: String(status.startDay ?? ''),
  options: calendarOptions(31, day => day <= 28 ? `${day}` : `${day}, or the month’s last day`)});

const startDayEditor = status => ({
  title: 'Change the billing day', submit: 'Store', fields: [dayField(status)],
  about: `The key’s months${status.startMonth ? ' and years' : ''} begin on this day. ` + calendarAbout,
  change: ({day}) => ({body: {startDay: day ? Number(day) : null}, done: 'The billing day is stored.'}),
});

function yearEditor(status, rule) {
  const hasMonths = Boolean(calendarOf(rule, status, 'month'));
  return {
    title: 'Change the start of the year', submit: 'Store',
    about: 'The key’s years begin on this date. ' + calendarAbout,
    fields: [{name: 'month', label: 'Month', value: String(status.startMonth ?? ''),
      options: calendarOptions(12, monthName)},
    {...dayField(status), when: ({month}) => month, note: () => hasMonths ? 'This is also its billing day.' : ''}],
    change: ({month, day}) => ({done: 'The start of the year is stored.',
      body: month ? {startMonth: Number(month), startDay: day ? Number(day) : null}
        : {startMonth: null, ...!hasMonths && {startDay: null}}}),
  };
}

const zoneEditor = status => ({
  title: 'Change the time zone', submit: 'Store',
  about: 'The key’s days and months begin at midnight in this zone. ' + calendarAbout,
  fields: [{name: 'zone', label: 'Time zone, such as Asia/Tokyo; empty for that of its plan or rule',
    value: status.timeZone, suggestions: ['UTC', ...Intl.supportedValuesOf('timeZone')]}],
  change: ({zone}) => ({body: {timeZone: zone || null}, done: 'The time zone is stored.'}),
});

function usedEditor(status) {
  const quotas = quotasOf(status).filter(quota => !quota.sliding);
  return {
    title: 'Set the usage', submit: 'Store',
    about: 'This replaces the usage of the current window, also on the bill. To take calls back, use “Refund”.',
    fields: quotas.map(({per, used}) =>
      ({name: per, label: 'Used per ' + period(per), value: exact(used), isNumber: true, isRequired: true})),
    change(values) {
      // The key may have spent tokens since the form was opened. So a field that was left alone is not sent.
      const changed = quotas.filter(({per, used}) => wholeNumber(values[per]) !== used);
      if (changed.length === 0) throw new Error('change a number first');
      const used = Object.fromEntries(changed.map(({per}) => [per, wholeNumber(values[per])]));
      return {body: {used}, done: 'The usage is stored.'};
    },
  };
}

// An editor that adds or takes away a number of tokens. `change` gets that number.
const amountEditor = (title, submit, about, change) => status => ({
  title, submit, about, fields: [{name: 'tokens', label: 'How many', isNumber: true, isRequired: true}],
  change: ({tokens}) => ({method: 'POST', isOnce: true, ...change(wholeNumber(tokens, 1), status)}),
});

const grantEditor = amountEditor('Grant extra tokens', 'Grant',
  'A grant raises the quota for the current window only. What is left of it expires with the window.',
  (tokens, status) => ({suffix: '/grant', body: {tokens},
    done: `Granted ${plural(tokens, 'token')} for the current window.` + stillBlocked(status)}));

const creditEditor = amountEditor('Add credits', 'Add',
  'Credits are spent once the quota is used up. They do not expire, and stay when the plan changes.',
  (tokens, status) => ({suffix: '/grant', body: {tokens, lasting: true},
    done: `Added ${plural(tokens, 'credit')}.` + stillBlocked(status)}));

const takeBackEditor = amountEditor('Take credits back', 'Take back',
  'This lowers the credits that are left, never below zero. Credits that were spent stay spent.',
  tokens => ({suffix: '/grant', body: {tokens: -tokens, lasting: true},
    done: ({credits}) => credits === undefined ? 'Took them back.' : `It has ${plural(credits, 'credit')} left.`}));

const refundEditor = amountEditor('Refund tokens', 'Refund',
  'A refund takes tokens off the current windows and their bill. Credits that were spent in them come back first.',
  cost => ({path: '/v1/refund', body: {rule: followed.rule, cost,
    key: plainKey(followed.key, 'choose “Set” beside its usage instead')},
    done: ({returned}) => `Refunded ${plural(returned, 'token')}.`
      + (returned < cost ? ' It had spent no more in its current windows.' : '')}));

// The other rules that know the followed key.
const otherRules = () => [...followed.elsewhere?.keys() ?? []]
  .filter(rule => rule !== followed.rule && hasTokens(ruleNamed(rule) ?? {}));

// The box that makes a change in another rule too.
const alsoBox = rule => ({name: 'also-' + rule, type: 'checkbox', label: 'Also in ' + rule,
  when: () => mayChangeKeys(rule)});
const ticked = (rules, values) => rules.filter(rule => values['also-' + rule]);

// Turns a change of the followed key into one request that also makes the `others`, all or none. Each of those has
// its `rule` beside the fields of its body.
function together(change, others) {
  if (others.length === 0) return change;
  const key = plainKey(followed.key, 'change one rule at a time');
  const changes = [{rule: followed.rule, ...change.body}, ...others].map(fields => ({...fields, key}));
  const alsoIn = others.map(({rule}) => rule);
  return {...change, method: 'POST', path: '/v1/changes', body: {changes}, alsoIn,
    done: `${change.done} The same holds in ${alsoIn.join(', ')}.`};
}

const sameIn = (rules, change) => together(change, rules.map(rule => ({rule, ...change.body})));

function blockEditor() {
  const others = otherRules();
  return {
    title: 'Block the key', submit: 'Block', about: 'All its requests are refused until the block ends.',
    fields: [{name: 'time', label: 'For how long, such as 15m, 1h or 30d', value: '1h', isRequired: true},
      ...others.map(alsoBox)],
    change: values => sameIn(ticked(others, values), {body: {blockFor: values.time}, done: 'It is blocked.'}),
  };
}

function unblockEditor(status) {
  const others = otherRules().filter(rule => followed.elsewhere.get(rule)?.blockedUntil);
  return {
    title: 'Unblock the key', submit: 'Unblock', fields: others.map(alsoBox), about: 'Its usage stays.'
      + (isAboutToBeBlocked(status) ? ' It has no tokens, so its next request blocks it again.' : ''),
    change: values => sameIn(ticked(others, values), {body: {blockFor: null}, done: 'It is no longer blocked.'}),
  };
}

function resetEditor(status) {
  const usage = quotasOf(status).map(({used, per}) => `${plural(used, 'token')} ${inWindowOf(per)}`).join(' and ');
  return {
    title: 'Reset the usage?', submit: 'Reset', isDangerous: true,
    about: (usage ? `It has used ${usage}. ` : '') + 'A reset begins new windows with a whole quota, refills the rate '
      + 'and ends a block. Grants expire. The usage so far stays on the bill: to take it off, use “Refund”.',
    change: () => ({method: 'POST', suffix: '/reset', isOnce: true,
      done: 'Its usage is reset, and it is not blocked.'}),
  };
}

function eraseEditor(status) {
  const {key, rule} = followed, others = otherRules();
  return {
    title: 'Erase the key?', submit: 'Erase for good', isDangerous: true, fields: others.map(alsoBox),
    about: `This erases its plan, terms, ${status.credits ? plural(status.credits, 'credit') : 'credits'}, changes `
      + 'and all its usage, billed or not. It cannot be undone. Its next request starts it afresh.'
      + (others.length > 0 ? ` Other rules keep the key until you erase it there: ${others.join(', ')}.` : ''),
    change(values) {
      const chosen = ticked(others, values), kept = others.find(other => !chosen.includes(other));
      return {...chosen.length > 0 ? sameIn(chosen, {body: {erase: true}}) : {method: 'DELETE'},
        done: `“${shownKey(key)}” is erased from ${[rule, ...chosen].join(', ')}.`,
        // The view would go on looking at the key, and so write its name into the log again.
        leavesTo: kept ? placeOfKey(key, kept) : '#' + new URLSearchParams({list: rule})};
    },
  };
}
