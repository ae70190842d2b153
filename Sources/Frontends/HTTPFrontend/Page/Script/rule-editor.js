// The dialog that changes one rule, or rolls it back.

// While the dialog is open: {name, deletes, isForced, isSending}.
let editedRule;

// A rule as a request has it, with one field on each line. It throws if the browser has rounded one of its numbers.
function textOfRule(rule) {
  const fields = Object.entries(rule).filter(([field]) => !['name', 'version', 'home', 'homeReason'].includes(field));
  const check = (_, value) => {
    if (typeof value !== 'number' || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
    throw new Error('a number of this rule is too large for the page: use “millrace rules”');
  };
  const lines = fields.map(([field, value]) => `  "${field}": ${JSON.stringify(value, check)}`);
  return `{\n${lines.join(',\n')}\n}`;
}

// Without a `rule`, the dialog deletes the rule with that name.
function openRuleEditor({name, rule, title, about, submit}) {
  editedRule = {name, deletes: !rule, submit};
  put('rule-title', title);
  put('rule-about', about + ' If a file has this rule, change it there too, or its next deployment undoes this.');
  $('rule-text').parentNode.hidden = !rule;
  $('rule-submit').hidden = false;
  showRuleResult('');
  try {
    $('rule-text').value = rule ? textOfRule(rule) : '';
  } catch (error) {
    $('rule-text').parentNode.hidden = $('rule-submit').hidden = true;
    showRuleResult(sentence(error.message) + '.');
  }
  $('rule-text').setSelectionRange(0, 0);
  $('rule-editor').showModal();
  // A second press of the key that has opened the dialog must not confirm it.
  (rule ? $('rule-text') : $('rule-cancel')).focus();
}

const editRule = rule => openRuleEditor({name: rule.name, rule, title: 'Change ' + rule.name, submit: 'Apply',
  about: 'The change acts at all nodes at once.'});

// With `isForced`, the button then insists on the change.
function showRuleResult(text, isForced = false) {
  editedRule.isForced = isForced;
  put('rule-result', text);
  put('rule-submit', isForced ? 'Do it anyway' : editedRule.submit, isForced || editedRule.deletes ? 'danger' : 'main');
}

async function submitRule() {
  const dialog = editedRule, {name, deletes, isForced} = dialog;
  if (dialog.isSending) return;
  dialog.isSending = true;
  try {
    const response = await call(`/v1/rules/${name}${isForced ? '?force=true' : ''}`,
      deletes ? {method: 'DELETE'} : {method: 'PUT', text: $('rule-text').value});
    const {warnings = []} = await response.json();
    if (dialog === editedRule) $('rule-editor').close();
    put('outcome', [`${name} is ${deletes ? 'deleted' : 'changed'}.`, ...warnings.map(sentence)].join(' '));
    scrollTo(0, 0);
    await loadRules();
  } catch (error) {
    const text = needsForce(error) ? `Nothing was changed. ${shown(error.message)}.` : failure(error);
    if (dialog === editedRule) showRuleResult(text, needsForce(error));
  }
  dialog.isSending = false;
}

on('rule-form', 'submit', submitRule);
on('rule-text', 'input', () => showRuleResult(''));
// A double click must not answer the question that its first click has raised.
on('rule-submit', 'click', event => event.detail > 1 && event.preventDefault());
on('rule-cancel', 'click', () => $('rule-editor').close());
