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
  /** Names for groups of nodes, which `fault` then takes, such as `{ a: [1, 2], b: [3] }`. */
  zones?: Readonly<Record<string, readonly number[]>> | undefined;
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
  /** Begins one fault, and resolves as soon as it is in force. It throws `InvalidCall` if it cannot be played. */
  fault(options: TestFaultOptions): Promise<TestFault>;
  /** Ends the nodes, and removes their data. The nodes also end with the process, even if it is killed. */
  close(): Promise<void>;
}

/** A node's number from 1, several of them, a zone's name, "leader" or "all". */
export type TestNodes = number | readonly number[] | string;

/** Name exactly one of `crash`, `pause`, `partition`, `delay` and `slowDisk`. */
export interface TestFaultOptions {
  /** Kills these nodes. They start again when the fault ends. */
  crash?: TestNodes | undefined;
  /** Freezes these nodes. Their connections stay open. */
  pause?: TestNodes | undefined;
  /** Cuts the links between these nodes and the others. Callers still reach all nodes. */
  partition?: TestNodes | undefined;
  /** Adds this time to each message between a node of `on` and another node: a text such as "50ms", or milliseconds. */
  delay?: string | number | undefined;
  /** Adds this time to each sync of the disks of `on`: a text such as "200ms", or milliseconds. */
  slowDisk?: string | number | undefined;
  /** The nodes for `delay` and `slowDisk`. The default is all. */
  on?: TestNodes | undefined;
  /** How long it lasts. By default it lasts until `end`. */
  seconds?: number | undefined;
}

/** A fault that has begun. `await using` ends it with its block. */
export interface TestFault extends AsyncDisposable {
  /** The numbers of the nodes that it has hit. Node 1 has the first of the cluster's addresses. */
  readonly nodes: readonly number[];
  /**
   * Waits until its seconds are over, and crashed nodes are ready again. It does not wait for the nodes while another
   * crash, pause or partition goes on.
   */
  wait(): Promise<void>;
  /** Ends it now, unless it is over, and waits for the nodes as `wait` does. */
  end(): Promise<void>;
}
