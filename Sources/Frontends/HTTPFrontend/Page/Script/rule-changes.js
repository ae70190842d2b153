// Who has changed which rule, with the buttons that roll a rule back.

const fewRuleChanges = 4, mostRuleChanges = 50;
let showsAllRuleChanges = false;

function describeRuleChange({before, after}) {
  if (!before || !after) return after ? 'added with ' + limitOf(after) : 'deleted';
  if (limitOf(before) !== limitOf(after)) return `${limitOf(before)} → ${limitOf(after)}`;
  const fields = Object.keys({...before, ...after})
    .filter(field => JSON.stringify(before[field]) !== JSON.stringify(after[field]));
  return 'changed ' + fields.join(', ');
}

// Only this rule goes back. A rollback by prefix would also take rules along whose names begin with this name.
const rollBack = ({rule, before}) => openRuleEditor({name: rule, rule: before, title: 'Roll back ' + rule,
  submit: before ? 'Roll back' : 'Delete the rule',
  about: before ? 'It becomes as it was before that change, so its later changes are undone too.'
    : 'The rule did not exist before that change, so it is deleted.'});

function showRuleChanges() {
  const changes = ruleHistory ?? [];
  $('rule-changes-card').hidden = changes.length === 0;
  list($('rule-changes'), changes.slice(0, showsAllRuleChanges ? mostRuleChanges : fewRuleChanges),
    change => `${change.version} ${change.rule}`, change => make('li', '',
      make('span', '', make('b', '', change.rule), ': ' + shown(describeRuleChange(change)),
        make('span', 'note', `${shown(change.by) || 'Somebody without an access token'} · `
          + dayAndClock(change.atMs, Intl.DateTimeFormat().resolvedOptions().timeZone))),
      Object.assign(make('button', 'small', 'Roll back'),
        {ariaLabel: `Roll back ${change.rule} to before version ${change.version}`, onclick: () => rollBack(change)}),
    ), (row, change) => row.lastChild.hidden = !mayChange('rules', change.rule));
  $('more-rule-changes').hidden = changes.length <= fewRuleChanges;
  put('more-rule-changes', showsAllRuleChanges ? 'Show fewer' : 'Show more');
}

on('more-rule-changes', 'click', () => showsAllRuleChanges = !showsAllRuleChanges);
