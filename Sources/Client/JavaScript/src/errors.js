/** @import { Refusal } from "millrace-client" */

export class MillraceError extends Error {
  name = "MillraceError";
}

export class Unavailable extends MillraceError {
  name = "Unavailable";

  /**
   * @param {string} message
   * @param {string} [idempotencyKey]
   */
  constructor(message, idempotencyKey) {
    super(message);
    this.idempotencyKey = idempotencyKey;
  }
}

export class Overloaded extends Unavailable {
  name = "Overloaded";
}

export class ClusterOverloaded extends Overloaded {
  name = "ClusterOverloaded";
}

export class ClusterFull extends Unavailable {
  name = "ClusterFull";

  /**
   * @param {string} message
   * @param {"journal-full" | "ids-full"} code
   * @param {string} [idempotencyKey]
   */
  constructor(message, code, idempotencyKey) {
    super(message, idempotencyKey);
    this.code = code;
  }
}

/** It has no `status`: Express would send a node's 401 or 404 on to the visitor. */
export class InvalidCall extends MillraceError {
  name = "InvalidCall";

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {"settled" | "expired"} [reason]
   */
  constructor(message, code = "invalid-argument", reason) {
    super(message);
    this.code = code;
    this.reason = reason;
  }
}

export class Refused extends MillraceError {
  name = "Refused";

  /**
   * @param {string} message
   * @param {Refusal} decision
   */
  constructor(message, decision) {
    super(message);
    this.decision = decision;
  }
}

export class SlotLost extends MillraceError {
  name = "SlotLost";
}

export class UsageMissing extends MillraceError {
  name = "UsageMissing";

  /**
   * @param {string} message
   * @param {string} until
   */
  constructor(message, until) {
    super(message);
    this.until = until;
  }
}

export class NoticesMissed extends MillraceError {
  name = "NoticesMissed";
}

/**
 * Returns a function that prints only its first warning, since a mistake repeats with each request.
 * @type {() => (message: string) => void}
 */
export function warnOnce() {
  let hasWarned = false;
  return (message) => {
    if (!hasWarned) console.warn(`millrace-client: ${message}`);
    hasWarned = true;
  };
}
