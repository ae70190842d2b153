// Makes and updates elements. Everything that comes from the node gets into the page as text, never as HTML.

const $ = id => document.getElementById(id);

function set(element, text, className) {
  if (element.textContent !== text) element.textContent = text;
  if (className !== undefined) element.className = className;
}

const put = (id, text, className) => set($(id), text, className);

function make(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

// Reuses the elements of existing items, to preserve the keyboard focus.
function list(parent, items, name, create, update = () => {}) {
  const names = new Set(items.map(name));
  const old = new Map();
  for (const child of [...parent.children]) {
    if (names.has(child.dataset.name)) old.set(child.dataset.name, child); else child.remove();
  }
  const focused = document.activeElement;
  let next = parent.firstElementChild;
  for (const item of items) {
    const child = old.get(name(item)) ?? create(item);
    child.dataset.name = name(item);
    update(child, item);
    if (child === next) next = next.nextElementSibling; else parent.insertBefore(child, next);
  }
  // An element loses the focus when it moves.
  if (focused !== document.activeElement && parent.contains(focused)) focused.focus({preventScroll: true});
}

// A table cell with a rate, which is undefined if it is not known. Only rates above zero get a colour.
function setRate(cell, rate, tone = '') {
  if (rate === undefined) set(cell, '?', 'n unknown'); else set(cell, count(rate), 'n ' + (rate > 0 ? tone : 'zero'));
}

const link = (text, href) => Object.assign(make('a', '', text), {href});

// Fills a meter, which is made by `make('div', 'bar', make('div'))`. `share` goes from 0 to 1.
function fillBar(bar, share, tone = '') {
  bar.className = 'bar ' + tone;
  bar.firstElementChild.style.width = 100 * Math.min(1, Math.max(0, share) || 0) + '%';
}

// Gives a `select` its options. Each is [text, value].
const offer = (select, options) => list(select, options, option => option.join(' '), option => new Option(...option));

// Handles an event of an element, and shows the result.
function on(id, type, handle) {
  $(id).addEventListener(type, event => {
    if (type === 'submit') event.preventDefault();
    handle(event);
    show();
  });
}
