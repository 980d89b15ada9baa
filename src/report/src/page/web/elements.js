// Builds elements, and formats values. All text enters the page here, and never as markup.
/* exported html, svg, fill, visible, statusLabel, statusIcon, kindLabel, failedStep, duration, offset, shortened, byName, withKind, colours, address, STATUSES */
'use strict';

/** @typedef {Node | string | false | null | undefined} Child */
/** @typedef {Record<string, string | number | false | undefined>} Attributes */

/** @type {Record<Verdict, {icon: string, word: string}>} */
const STATUSES = {
  failed: { icon: '✘', word: 'failed' },
  interrupted: { icon: '■', word: 'interrupted' },
  not_run: { icon: '○', word: 'not run' },
  flaky: { icon: '↻', word: 'flaky' },
  known: { icon: '✘', word: 'known failure' },
  skipped: { icon: '–', word: 'skipped' },
  passed: { icon: '✓', word: 'passed' },
};

/** Control characters except line feed and tab, and those that reorder text. */
const CONTROL = /(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu;

/** Escapes control characters as the terminal output does. @param {string} text */
function visible(text) {
  return text.replaceAll('\r\n', '\n').replace(CONTROL, it => `\\u{${it.charCodeAt(0).toString(16)}}`);
}

/**
 * Replaces the children of `element`.
 * @template {Element} E
 * @param {E} element
 * @param {(Child | Child[])[]} children
 */
function fill(element, ...children) {
  element.replaceChildren();
  for (const child of children.flat()) {
    if (child) element.append(typeof child === 'string' ? visible(child) : child);
  }
  return element;
}

/** @template {Element} E @param {E} element @param {Attributes} attributes */
function withAttributes(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== false && value !== undefined) element.setAttribute(name, String(value));
  }
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
function html(tag, attributes, ...children) {
  return fill(withAttributes(document.createElement(tag), attributes), ...children);
}

/**
 * @template {keyof SVGElementTagNameMap} T
 * @param {T} tag
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
function svg(tag, attributes, ...children) {
  return fill(withAttributes(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes), ...children);
}

/** @param {Verdict} status */
function statusLabel(status, word = STATUSES[status].word) {
  return html('span', { class: `status ${status}` }, `${STATUSES[status].icon} ${word}`);
}

/** @param {Verdict} status */
function statusIcon(status) {
  const { icon, word } = STATUSES[status];
  return html('span', { class: `status ${status}`, role: 'img', 'aria-label': word }, icon);
}

/** @param {Attempt | undefined} attempt */
function kindLabel(attempt) {
  return attempt?.kind && html('span', { class: 'tag kind' }, attempt.kind);
}

/** Where an attempt has failed, in words. @param {Attempt | undefined} attempt */
function failedStep(attempt) {
  if (!attempt?.failure || !attempt.steps.length) return '';
  const step = attempt.steps.at(attempt.failure.step);
  if (!step || step.status === 'skipped') return attempt.failure.step ? 'after its steps' : 'before its steps';
  return `${step.status === 'passed' ? 'during' : 'at'} ${step.keyword} ${step.text}`;
}

/** Such as `12 ms`, `3.4 s` or `2 min 5 s`. @param {number} us */
function duration(us) {
  if (us > 0 && us < 100) return `${Math.round(us)} µs`;
  if (us < 999_500) return `${us < 9_950 ? +(us / 1e3).toFixed(1) : Math.round(us / 1e3)} ms`;
  if (us < 59_950_000) return `${+(us / 1e6).toFixed(1)} s`;
  const seconds = Math.round(us / 1e6), minutes = Math.floor(seconds / 60);
  return minutes < 60 ? `${minutes} min ${seconds % 60} s` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** A time in seconds since the attempt began. @param {Attempt} attempt @param {number} at */
function offset(attempt, at) {
  return (Math.max(at - attempt.from_us, 0) / 1e6).toFixed(3);
}

/** @param {string} text @param {number} length */
function shortened(text, length) {
  return text.length > length ? `${text.slice(0, Math.max(length - 1, 0))}…` : text;
}

/** Sorts NODE_2 before NODE_10. */
const byName = new Intl.Collator('en', { numeric: true }).compare;

/** The name of a node with its kinds. @param {Attempt} attempt @param {string} name */
function withKind(attempt, name) {
  const kinds = Object.hasOwn(attempt.kinds, name) ? attempt.kinds[name] : [];
  return kinds.length ? `${name} (${kinds.join(' → ')})` : name;
}

/** Gives a node the same colour everywhere in an attempt. @param {Attempt} attempt */
function colours(attempt) {
  const names = [...new Set([...Object.keys(attempt.states.Nodes ?? {}), ...attempt.logs.map(log => log.node)])].sort(byName);
  return (/** @type {string} */ name) => {
    if (!names.includes(name)) names.push(name);
    return `var(--c${names.indexOf(name) % 8})`;
  };
}

/**
 * The address of a scenario, such as `#features/a.feature:3?attempt=2`; that of the overview has no id.
 * @param {string} id
 * @param {Record<string, string>} options Empty ones are left out.
 */
function address(id, options = {}) {
  const query = new URLSearchParams(Object.entries(options).filter(([, value]) => value)).toString();
  return `#${encodeURIComponent(id).replaceAll('%2F', '/').replaceAll('%3A', ':')}${query && `?${query}`}`;
}
