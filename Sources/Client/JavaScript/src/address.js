// Finds a visitor's address, and spells it as the nodes do for a proxy's visitors.
/** @import * as API from "millrace-client" */
import { checkCount, checkNoOthers, checkOptions } from "./encoding.js";
import { InvalidCall } from "./errors.js";

const PROXIES_ADVICE =
  "write { proxies: 0 } if visitors connect to this server directly, or { proxies: 1 } behind one proxy that adds to " +
  "X-Forwarded-For (in nginx: proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;)";

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;

/** @type {(fault: string) => InvalidCall} */
export const noAddress = (fault) => new InvalidCall(`${fault}: ${PROXIES_ADVICE}`, "no-address");

/** @type {typeof API.addressKey} */
export const addressKey = (/** @type {any} */ request, /** @type {Partial<API.AddressOptions>} */ options = {}) => {
  const { proxies, ...others } = checkOptions(options);
  checkNoOthers(others);
  if (typeof request === "string") return keyOrError(request, "the text is not an IP address");
  if (proxies === undefined) throw noAddress("addressKey needs 'proxies'");
  return visitorOf(request, checkCount("proxies", proxies), request?.socket?.remoteAddress);
};

/** @type {(request: API.AddressedRequest, proxies: number, peer: string | undefined) => string} */
export function visitorOf(request, proxies, peer) {
  if (proxies === 0) {
    const fault = "the connection has no IP address, as on a Unix socket, or in a Request without the option 'address'";
    return keyOrError(peer, `${fault}, so 'proxies' must be 1 or more`);
  }
  // Each proxy appends the address of its caller. The visitor may have written the entries before those.
  const fault = `'proxies' is ${proxies}, but X-Forwarded-For does not end with that many addresses`;
  return keyOrError(forwardedFor(request).at(-proxies), fault);
}

/** @type {(address: string | undefined, fault: string) => string} */
function keyOrError(address, fault) {
  const key = keyOf(address);
  if (key === undefined) throw noAddress(fault);
  return key;
}

/** @type {(request: any) => string[]} */
export function forwardedFor(request) {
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
