// The dialog that explains a change of a key, asks for its values, and sends it.

// While the dialog is open: {subject, editor, inputs}, and `confirmed`, the change about which it asks.
let editing;
// A change that must act only once keeps its id until the node confirms it, so that trying again is safe.
const unconfirmed = new Map();

// Opens the dialog for the followed key. An editor is a function of the key's status and its rule. It returns
// {title, about, submit, isDangerous, fields, change}:
//   fields  each is {name, label, value, options, suggestions, type, isNumber, isRequired}. The functions `when`
//           and `note` say whether the field is shown, and what its value means. A checkbox is true or false
//   change  makes {method, path or suffix, body, isOnce, question, done, leavesTo, alsoIn} from the fields' values, or
//           throws. `alsoIn` names the other rules in which the request changes the key
function openEditor(editorOf) {
  const editor = {fields: [], ...editorOf(followed.status, followedRule())};
  editing = {subject: followed, editor, inputs: editor.fields.map(inputOf)};
  followed.result = undefined;
  put('editor-title', editor.title);
  put('editor-key', `${shownKey(followed.key)} in ${followed.rule}`);
  put('editor-about', editor.about);
  put('editor-result', '');
  if (usesOtherToken) $('key-token-field').hidden = false;
  $('editor-fields').replaceChildren(
    ...editor.fields.map(({label}, i) => make('label', '', label, editing.inputs[i], make('span'))));
  showEditor();
  $('editor').showModal();
  // A second press of the key that has opened the dialog must not confirm it.
  const first = editing.inputs.find(input => input.type !== 'checkbox');
  (first ?? $('editor-cancel')).focus();
  first?.select?.();
}

function inputOf({name, value, options, suggestions, type = 'text', isNumber, isRequired = false}) {
  const input = Object.assign(make(options ? 'select' : 'input'), {id: 'field-' + name, required: isRequired});
  if (options) offer(input, options.filter(Boolean));
  else Object.assign(input, {type, inputMode: isNumber ? 'numeric' : 'text', spellcheck: false, autocapitalize: 'off'});
  if (suggestions) {
    offer($('editor-suggestions'), suggestions.map(text => [text]));
    input.setAttribute('list', 'editor-suggestions');
  }
  if (value !== undefined) input[type === 'checkbox' ? 'checked' : 'value'] = value;
  return input;
}

const editorValues = () => Object.fromEntries(editing.editor.fields.map(({name, type}, i) =>
  [name, type === 'checkbox' ? editing.inputs[i].checked : editing.inputs[i].value.trim()]));

function showEditor() {
  const {editor, inputs, confirmed} = editing, values = editorValues();
  editor.fields.forEach(({name, when = () => true, note = () => ''}, i) => {
    inputs[i].parentNode.hidden = inputs[i].disabled = !when(values);
    set(inputs[i].nextSibling, note(values[name], values));
  });
  $('editor-fields').hidden = $('editor-about').hidden = Boolean(confirmed);
  $('editor-question').replaceChildren(
    ...(confirmed?.question.lines ?? []).filter(Boolean).map(line => make('p', '', line)));
  put('editor-submit', confirmed?.question.confirm ?? editor.submit,
    confirmed || editor.isDangerous ? 'danger' : 'main');
  put('editor-cancel', confirmed ? 'Back' : 'Cancel');
}

async function submitEditor() {
  const dialog = editing;
  // A second click would grant twice.
  if (dialog.isSending) return;
  try {
    const change = dialog.confirmed ?? dialog.editor.change(editorValues());
    put('editor-result', '');
    if (change.question && !dialog.confirmed) return ask(change);
    dialog.isSending = true;
    put('editor-result', 'Changing …', 'note');
    const answer = await sendChange(dialog.subject, change);
    await showOutcome(dialog.subject, change, answer);
    if (dialog === editing) $('editor').close();
  } catch (error) {
    if ([401, 403].includes(error.status) && token) $('key-token-field').hidden = false;
    const message = error.advice ? `${sentence(error.message)}. ${error.advice}` : failure(error);
    if (dialog === editing) put('editor-result', message, 'wrong'); else dialog.subject.result = [message, 'wrong'];
  }
  dialog.isSending = false;
  show();
}

// Shows the question about a change. Without a change, it goes back to the fields.
function ask(change) {
  editing.confirmed = change;
  showEditor();
  (change ? $('editor-cancel') : editing.inputs[0]).focus();
}

async function sendChange(subject, {method = 'PUT', suffix = '', path = pathOf(subject, suffix), body, isOnce}) {
  const name = path + JSON.stringify(body), other = $('key-token').value.trim();
  const fields = other ? {Authorization: 'Bearer ' + other} : {};
  if (isOnce) {
    if (!unconfirmed.has(name)) unconfirmed.set(name, crypto.getRandomValues(new Uint32Array(4)).join('-'));
    fields['Idempotency-Key'] = unconfirmed.get(name);
  }
  let answer;
  try {
    answer = await (await call(path, {method, body, fields})).json();
  } catch (error) {
    if (error.status < 500) throw error;
    throw Object.assign(error, {advice: isOnce ? 'Try again: the change is made only once.' : 'It may have happened.'});
  }
  unconfirmed.delete(name);
  return answer;
}

async function showOutcome(subject, {done, leavesTo, alsoIn = []}, answer) {
  subject.edits++;
  const text = typeof done === 'function' ? done(answer) : done;
  if (leavesTo && subject === followed) {
    for (const rule of [subject.rule, ...alsoIn]) subject.elsewhere?.delete(rule);
    history.replaceState(null, '', leavesTo);
    route();
    put('outcome', text);
    return scrollTo(0, 0);
  }
  // The answer to a change has neither refusals nor slots.
  const {recentRefusals, refusalCount, refusedSince, slots} = subject.status ?? {};
  if (answer.limits) takeStatus(subject, {...answer, recentRefusals, refusalCount, refusedSince, slots});
  else await loadStatus(subject);
  if (alsoIn.length > 0 && !leavesTo) await loadOtherRules(subject);
  subject.result = [text, 'done'];
  loadPast(subject);
}

on('editor-form', 'submit', submitEditor);
on('editor-fields', 'change', showEditor);
// A double click must not answer the question that its first click has raised.
on('editor-submit', 'click', event => event.detail > 1 && event.preventDefault());
on('editor-cancel', 'click', () => editing.confirmed ? ask() : $('editor').close());
on('editor', 'close', () => $('editor').open || (editing = undefined));
