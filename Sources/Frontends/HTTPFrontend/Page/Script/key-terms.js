// A key's plan, terms and balances, each with the buttons that change it.

const inWindowOf = per => per === 'day' ? 'today' : /^\d/.test(per) ? 'in this window of ' + lasting(per)
  : 'this ' + per;

// Whether the reader has chosen to give a second access token in the dialog, one that may change keys.
let usesOtherToken = false;
const mayChangeKeys = rule => usesOtherToken || mayChange('keys', rule);

function allowedOverage(status, rule) {
  const {overage} = limitsUnder(rule, status.plan);
  return 'its plan allows ' + (overage ? overageInWords(overage) : 'no overage');
}

// The rows that apply to a key in this rule. Each is {name, value, note, buttons: {text: editor}}.
function termsOf(status, rule) {
  const zone = zoneOf(rule, status), windows = quotasOf(status).filter(quota => !quota.sliding);
  const month = calendarOf(rule, status, 'month'), origin = isOwn => isOwn ? 'its own' : 'from its plan or rule';
  const year = calendarOf(rule, status, 'year');
  return [
    rule.plans && {name: 'Plan', value: status.plan ?? 'none', buttons: {Change: planEditor},
      note: status.until ? `until ${dayAndClock(status.until, zone)}, then ${planName(status.then)}`
          + newWindowOf(status)
        : !status.plan ? 'the rule’s own limits apply' : status.planStored ? '' : 'by its address'},
    hasWindows(rule) && {name: 'Credits', value: exact(status.credits ?? 0), note: 'last until they are spent',
      buttons: {Add: creditEditor, ...status.credits && {'Take back': takeBackEditor}}},
    windows.length > 0 && {name: 'Usage', buttons: {Refund: refundEditor, Set: usedEditor},
      value: windows.map(({used, per}) => `${exact(used)} ${inWindowOf(per)}`).join('\n')},
    allQuotasOf(rule).length > 0 && {name: 'Quota', note: origin(status.quota),
      value: limitsUnder(rule, status.plan, status.quota).quota.toSorted((a, b) => lengthOf(b.per) - lengthOf(a.per))
        .map(quota => `${exact(quota.tokens)} per ${period(quota.per)}`).join('\n') || 'none',
      buttons: {...windows.length > 0 && {Grant: grantEditor}, Change: quotaEditor}},
    (hasOverage(rule) || status.cap !== undefined) && {name: 'Overage cap', buttons: {Change: capEditor},
      value: status.cap === undefined ? 'none' : exact(status.cap), note: allowedOverage(status, rule)},
    month && {name: 'Billing day', value: String(status.startDay ?? month.startDay), note: origin(status.startDay),
      buttons: {Change: startDayEditor}},
    year && {name: 'Year begins', note: origin(status.startMonth), buttons: {Change: yearEditor},
      value: yearStart(status.startMonth ?? year.startMonth ?? 1,
        (status.startMonth && status.startDay) ?? year.startDay ?? 1)},
    calendarOf(rule, status) && {name: 'Time zone', value: zone, note: origin(status.timeZone),
      buttons: {Change: zoneEditor}},
    {name: 'Block', value: status.blockedUntil ? 'until ' + dayAndClock(status.blockedUntil, zone) : 'none',
      buttons: status.blockedUntil ? {Unblock: unblockEditor} : {Block: blockEditor}},
  ].filter(Boolean);
}

function showTerms(status) {
  const rule = followedRule();
  // A change of plan also offers the key's other rules.
  $('terms-card').hidden = !status || !rule || hasOnlySlots(rule) || !followed.elsewhere;
  if ($('terms-card').hidden) return;
  const isEditable = mayChangeKeys(rule.name);
  $('key-actions').hidden = !isEditable;
  $('read-only').hidden = isEditable;
  put('read-only-text', `To change this key, an access token needs the scope “keys:${rule.name}”.`);
  list($('terms'), termsOf(status, rule), term => term.name, term => make('li', '',
    make('span', 'label', term.name), make('span', 'value', make('span'), make('span', 'note')), make('span', 'line'),
  ), (row, term) => {
    const [, value, buttons] = row.children;
    set(value.firstChild, term.value);
    set(value.lastChild, term.note ?? '');
    list(buttons, isEditable ? Object.entries(term.buttons) : [], ([text]) => text, ([text, editor]) => Object.assign(
      make('button', 'small', text), {ariaLabel: `${term.name}: ${text}`, onclick: () => openEditor(editor)}));
  });
  put('key-result', ...followed.result ?? ['']);
}

on('other-token', 'click', () => usesOtherToken = true);
on('reset', 'click', () => openEditor(resetEditor));
on('erase', 'click', () => openEditor(eraseEditor));
