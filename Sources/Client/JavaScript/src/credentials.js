// The access token and the certificate authority. Their files may be replaced while the client runs.
import { nodeModule } from "./connections.js";
import { InvalidCall, warnOnce } from "./errors.js";

/** A file is read at most this often, and only when it is needed. */
const LOOK_MS = 1_000;

/** @type {(given: string | URL) => () => string} */
export const tokenFrom = (given) => current("token", given, checkToken);

/** @type {(given: string | Uint8Array | URL) => () => string} */
export const authorityFrom = (given) => current("ca", given instanceof Uint8Array ? textOf(given) : given, checkPEM);

/**
 * Returns a function that gives the setting's value. While its file is missing or broken, as in the middle of a
 * replacement, the last value stays.
 * @type {(name: string, given: string | URL, check: (text: string) => string) => () => string}
 */
function current(name, given, check) {
  if (!(given instanceof URL)) {
    const value = check(given);
    return () => value;
  }
  const warn = warnOnce();
  let [value, readAt] = [check(read(name, given)), performance.now()];
  return () => {
    if (performance.now() - readAt < LOOK_MS) return value;
    readAt = performance.now();
    try {
      value = check(read(name, given));
    } catch (error) {
      warn(`the client goes on with what ${given} had before: ${/** @type {Error} */ (error).message}`);
    }
    return value;
  };
}

/** @type {(name: string, file: URL) => string} */
function read(name, file) {
  try {
    return textOf(nodeModule("fs").readFileSync(file));
  } catch (error) {
    throw new InvalidCall(`cannot read the file of '${name}': ${/** @type {Error} */ (error).message}`);
  }
}

/**
 * PowerShell writes UTF-16, with a byte order mark.
 * @type {(bytes: Uint8Array) => string}
 */
const textOf = (bytes) => new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8").decode(bytes);

/**
 * The error of `fetch` would quote the token.
 * @type {(token: string) => string}
 */
function checkToken(token) {
  if (typeof token === "string" && /^[ -~]+$/.test(token.trim())) return token.trim();
  throw new InvalidCall("'token' must be one line of ASCII text; omit it if the nodes ask for none");
}

/** @type {(pem: string) => string} */
function checkPEM(pem) {
  if (typeof pem === "string" && pem.includes("-----END ")) return pem;
  throw new InvalidCall(
    "'ca' must be the whole content of a PEM file, or a URL of it such as pathToFileURL(\"ca.pem\")",
  );
}
