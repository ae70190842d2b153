/// <reference lib="esnext.disposable" />
import type { Client, ClientOptions } from "./index.js";

/**
 * Starts a real `millrace dev` on free ports, for the tests of an application. It returns when the rules are in force.
 * It throws `MillraceError` if the program is missing or refuses the rules.
 */
export function cluster(options?: TestClusterOptions): Promise<TestCluster>;

export interface TestClusterOptions {
  /** The path of a rules file or folder, or the file's content as an object: `{ rules: [{ name: "api", … }] }`. */
  rules?: string | object | undefined;
  /** The time at which the cluster's clock starts, such as "2027-01-31". The default is now. */
  date?: string | Date | undefined;
  /** 1, 3 or 5. The default is 1. */
  nodes?: number | undefined;
  /** The path of `millrace`. The default is the variable `MILLRACE_BINARY`, or else `millrace` on the `PATH`. */
  program?: string | undefined;
}

export interface TestCluster extends AsyncDisposable {
  /** The nodes' HTTP addresses, as `HOST:PORT`. */
  readonly addresses: readonly string[];
  /** A new client of these nodes. */
  client(options?: ClientOptions): Client;
  /**
   * Moves the clock forward by a duration such as "2d", or by a number of milliseconds. Windows, plans and blocks end
   * on the way. Rates and reservations go by real time.
   */
  skip(duration: string | number): Promise<void>;
  /** Moves the clock forward to a time. A date, such as "2027-02-01", means its beginning in UTC. */
  skipTo(time: string | Date): Promise<void>;
  /** Ends the nodes, and removes their data. The nodes also end with the process, even if it is killed. */
  close(): Promise<void>;
}
