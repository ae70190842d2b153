// Finds a visitor's address, and spells it as the nodes do for a proxy's visitors.
/** @import * as API from "millrace-client" */
import { checkCount, checkNoOthers, checkOptions } from "./encoding.js";
import { InvalidCall } from "./errors.js";

export const PROXIES_ADVICE =
  "behind a proxy, as on a Unix socket, let the proxy set X-Forwarded-For, and set the option 'proxies' to the " +
  "number of proxies in front of the application, such as { proxies: 1 }";

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
/** The keys of loopback and of private networks. */
const PRIVATE = /^(?:127\.|10\.|192\.168\.|172\.(?:1[6-9]|2\d|3[01])\.|0:0:0:0:|f[cd]..:|fe80:)/;

/** @type {typeof API.addressKey} */
export function addressKey(request, options = {}) {
  const { proxies = 0, ...others } = checkOptions(options);
  checkNoOthers(others);
  const key = typeof request === "string" ? keyOf(request) : visitorOf(request, checkCount("proxies", proxies));
  if (key === undefined) throw new InvalidCall(`the visitor's address is unknown: ${PROXIES_ADVICE}`, "no-address");
  return key;
}

/**
 * Whether the request seems to have passed a proxy whose own address has become the key.
 * @type {(request: API.AddressedRequest, key: string) => boolean}
 */
export function isKeyOfProxy(request, key) {
  const forwarded = forwardedFor(request);
  return forwarded.length > 0 && PRIVATE.test(key) && forwarded.every((entry) => keyOf(entry) !== key);
}

/** @type {(request: API.AddressedRequest, proxies: number) => string | undefined} */
function visitorOf(request, proxies) {
  // Each proxy appends the address of its caller. The visitor may have written the entries before those.
  const named = proxies > 0 ? forwardedFor(request).at(-proxies) : request?.ip;
  return keyOf(named) ?? keyOf(request?.socket?.remoteAddress);
}

/** @type {(request: any) => string[]} */
function forwardedFor(request) {
  const headers = request?.headers;
  const field = typeof headers?.get === "function" ? headers.get("x-forwarded-for") : headers?.["x-forwarded-for"];
  return field ? String(field).split(",") : [];
}

/**
 * An IPv4 address, or the /64 of an IPv6 address. Usage is stored under this text, so its spelling must not change.
 * @type {(address: string | undefined) => string | undefined}
 */
function keyOf(address = "") {
  // Some proxies add a port, with or without brackets, and a zone.
  const text = String(address)
    .trim()
    .replace(/%.*/s, "")
    .replace(/^\[([^\]]*).*/s, "$1");
  const groups = groupsOf(text) ?? groupsOf(text.replace(/:\d+$/, ""));
  if (!groups) return undefined;
  const whole = groups.join(":");
  // NAT64 puts an IPv4 address behind the second prefix (RFC 6052).
  if (whole.startsWith("0:0:0:0:0:ffff:") || whole.startsWith("64:ff9b:0:0:0:0:")) {
    const halves = groups.slice(6).map((group) => Number.parseInt(group, 16));
    return halves.flatMap((half) => [half >> 8, half & 0xff]).join(".");
  }
  // A network's own translators may put it anywhere behind this prefix (RFC 8215).
  return whole.startsWith("64:ff9b:1:") ? `${whole}/128` : `${groups.slice(0, 4).join(":")}::/64`;
}

/**
 * The eight groups of an address, in hexadecimal without leading zeros. An IPv4 address is `::ffff:a.b.c.d`.
 * @type {(text: string) => string[] | undefined}
 */
function groupsOf(text) {
  if (!/^[\da-f:.]+$/i.test(text)) return undefined;
  const host = URL.parse(`http://[${IPV4.test(text) ? `::ffff:${text}` : text}]`)?.hostname.slice(1, -1);
  if (host === undefined) return undefined;
  const [head = [], tail = []] = host.split("::").map((part) => (part ? part.split(":") : []));
  return [...head, ...Array(8 - head.length - tail.length).fill("0"), ...tail];
}
