// The field that finds a key, and its suggestions.

// Suggestions come from the lists of a few rules, and from a few pages of each.
const searchedRules = 8, searchedPages = 4, mostSuggestions = 8;
let suggesting;

// What is pasted from a mail or a spreadsheet often has invisible characters at its ends.
const trimmed = key => key.replace(/^[\s\u200b-\u200f]+|[\s\u200b-\u200f]+$/g, '');
const typedKey = () => trimmed($('follow-key').value);

async function keysBeginningWith(prefix, rule) {
  const keys = [];
  for (let pages = 0, after = ''; pages < searchedPages && after !== null && keys.length < mostSuggestions; pages++) {
    const page = await get(`/v1/rules/${rule.name}/keys?` + new URLSearchParams({prefix, top: mostSuggestions, after}));
    keys.push(...page.keys.map(status => status.key));
    after = page.next;
  }
  return keys;
}

// The stored keys that begin with this text, and the busy ones that contain it.
async function keysLike(text) {
  const keys = (traffic?.keys ?? []).map(({key}) => key).filter(key => key.includes(text));
  for (const rule of rulesOfKeys().filter(hasAccounts).slice(0, searchedRules)) {
    // A suggestion that fails is not worth a message.
    keys.push(...await keysBeginningWith(text, rule).catch(() => []));
  }
  return [...new Set(keys)].sort((a, b) => a.length - b.length || a.localeCompare(b)).slice(0, mostSuggestions);
}

// What the reader may have meant by a key that is unknown: "acm", "Acme" and "acmw" all find "acme".
async function keysMeantBy(key) {
  const text = trimmed(key), small = text.toLowerCase();
  // In "CORP\xdeploy", the backslash may be meant as itself.
  for (const guess of new Set([text, text.replaceAll('\\x', '\\x5cx'), small, small.slice(0, -1)])) {
    const keys = guess.length > 1 ? (await keysLike(guess)).filter(other => other !== key) : [];
    if (keys.length > 0) return keys;
  }
  return [];
}

on('follow-key', 'input', () => {
  const text = typedKey();
  clearTimeout(suggesting);
  // Each search reads lists from the cluster's log, so it waits for a pause in the typing.
  suggesting = setTimeout(async () => {
    const keys = text.length > 1 ? await keysLike(text) : [];
    if (text === typedKey()) offer($('suggestions'), keys.map(key => [shownKey(key), key]));
  }, 400);
});

on('follow', 'submit', () => {
  keepFromAddress(typedKey());
  if (typedKey()) location.hash = placeOfKey(typedKey());
  clearTimeout(suggesting);
  $('follow-key').value = '';
  offer($('suggestions'), []);
});
