// Calls to the node's HTTP API, and the access token for them.

let token = sessionStorage.getItem('token') || '';
// The scopes of that token; undefined if the node needs no token.
let scopes;

// Whether the token may change a rule's `keys`, or the rule itself with `rules`.
const mayChange = (kind, rule) => !scopes || scopes.some(scope => scope === 'admin'
  || scope.startsWith(kind + ':') && `${kind}:${rule}`.startsWith(scope));

// The prefixes of the rules that a team's token may watch; undefined if the token may watch all rules.
const teamPrefixes = () => !scopes || scopes.includes('read') || scopes.includes('admin') ? undefined
  : scopes.filter(scope => scope.startsWith('read:')).map(scope => scope.slice('read:'.length));

// Without access tokens, the history of changes has this name as their author.
const headers = () => token ? {Authorization: 'Bearer ' + token} : {'Millrace-User': 'page'};

// A key, or its beginning, may be a credential, and proxies log URLs. So these two parameters become header fields.
const fieldsOfParameters = {key: 'Millrace-Key', prefix: 'Millrace-Prefix'};

function request(path, options) {
  const [place, query] = path.split('?'), fields = {...headers(), ...options.headers}, kept = [];
  for (const parameter of query?.split('&') ?? []) {
    const [name, value] = parameter.split('='), field = fieldsOfParameters[name];
    if (field) fields[field] = value.replaceAll('+', '%20');
    else kept.push(parameter);
  }
  const url = kept.length > 0 ? `${place}?${kept.join('&')}` : place;
  return fetch(url, {...options, headers: fields, cache: 'no-store'});
}

// Returns the response if it is a success. Otherwise it throws an error with the node's explanation, the problem's
// `type` and the `status`, which is undefined if no answer came. A body that is JSON already is given as `text`.
async function call(path, {method, body, text = JSON.stringify(body), fields, seconds = 30} = {}) {
  const response = await request(path, {
    method, body: text, signal: AbortSignal.timeout(1000 * seconds),
    headers: {...method && {'Content-Type': 'application/json'}, ...fields},
  }).catch(() => { throw new Error('this node does not answer'); });
  if (response.ok) return response;
  const {type, detail = 'the answer has the status ' + response.status} = await response.json().catch(() => ({}));
  throw Object.assign(new Error(detail), {status: response.status, type});
}

const get = async (path, seconds) => (await call(path, {seconds})).json();
// Whether the cluster has refused a change of rules that it would make with `force`.
const needsForce = error => /:(would-lose-data|rule-in-use)$/.test(error.type ?? '');
const failure = error => 'That did not work: ' + shown(error.message);

// `\xff` stands for one byte of a key.
const encodedKey = key => key.toWellFormed().split(/\\x([0-9a-fA-F]{2})/)
  .map((part, i) => i % 2 ? '%' + part : encodeURIComponent(part)).join('');
const pathOf = ({rule, key}, suffix = '') => `/v1/key${suffix}?rule=${encodeURIComponent(rule)}&key=${encodedKey(key)}`;

// A key as the body of a call names it: without escapes. `advice` says what to do if the key is no text.
function plainKey(key, advice) {
  try {
    return decodeURIComponent(encodedKey(key));
  } catch {
    throw new Error('this needs a key in UTF-8: ' + advice);
  }
}

function askForToken(problem) {
  clearTimeout(silence);
  // The next token may see less.
  cluster = outage = traffic = rules = ruleHistory = undefined;
  samples = [];
  sortKeys();
  put('refusal', token ? sentence(problem.detail) : '');
  showHealth({state: 'unknown', title: 'Token needed', summary: 'The state of the cluster is shown after that.'});
  $('views').hidden = true;
  $('login').hidden = false;
  $('token').focus();
  return new Promise(done => $('login').addEventListener('submit', event => {
    event.preventDefault();
    token = $('token').value.trim();
    sessionStorage.setItem('token', token);
    $('token').value = '';
    $('login').hidden = true;
    done();
  }, {once: true}));
}
