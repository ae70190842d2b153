// Lists that come in pages.
/** @import * as API from "millrace-client" */
/** @import { Cluster } from "./cluster.js" */
import { bodyOf } from "./answers.js";
import { checkOptions, keyFromList, listedPrefix, query } from "./encoding.js";
import { NoticesMissed, UsageMissing } from "./errors.js";

/** How long a node holds a request for notices. Proxies commonly end a request after 30 or 60 seconds. */
const NOTICE_WAIT_MS = 20_000;

/**
 * The rows of all pages of a list.
 * @param {Cluster} cluster
 * @param {{ rule: string, path: string, name: "keys" | "usage", key?: string }} list The list is below `path`.
 * @param {API.UsageOptions} options
 * @returns {AsyncGenerator<any, void>}
 */
export async function* rows(cluster, { rule, path, name, key }, options) {
  const { signal, timeoutMs, pageSize, prefix, ...others } = checkOptions(options);
  const filters = { ...others, ...(key && { rule }), top: pageSize, prefix: listedPrefix(prefix ?? "") };
  const call = { method: "GET", expects: [name], large: true, key, signal, timeoutMs };
  let after = null;
  let isIncomplete = false;
  let restored;
  let missingUntil = "";
  do {
    const answer = await cluster.ask({ ...call, path: `${path}/${name}${query({ ...filters, after })}` });
    if (answer.problem === "usage-incomplete") {
      const remedy = "to get the rows that there are, pass { partial: true }";
      const until = answer.body.missingUntil ?? new Date().toISOString(); // Keys may lack their names.
      throw new UsageMissing(`${answer.body.detail}; ${remedy}`, until);
    }
    const page = bodyOf(answer);
    for (const row of page[name]) yield { ...row, key: keyFromList(row.key) };
    after = page.next;
    isIncomplete ||= page.incomplete;
    restored ??= page.restored;
    if (page.missingUntil > missingUntil) missingUntil = page.missingUntil;
  } while (after);
  if (isIncomplete) {
    console.warn(`millrace-client: the list of '${rule}' lacks keys that release 0.2.0 has stored without names`);
  }
  if (restored) {
    const gap = `the calls from ${restored.backupAt} to ${restored.at}`;
    console.warn(`millrace-client: the cluster was restored from a backup, so the usage of '${rule}' lacks ${gap}`);
  }
  if (missingUntil && options.partial) {
    console.warn(`millrace-client: the usage of '${rule}' may lack windows that ended up to ${missingUntil}`);
  }
}

/** @type {(cluster: Cluster, options: API.NoticeOptions) => AsyncGenerator<API.Notice, void>} */
export async function* notices(cluster, options) {
  const { signal, timeoutMs, follow = true, ...filters } = checkOptions(options);
  const call = { method: "GET", expects: ["notices"], signal, timeoutMs };
  // The first request does not wait. If its node failed during a wait, "now" would be later at the next node.
  for (let waitMs = 0; ; waitMs = follow ? NOTICE_WAIT_MS : 0) {
    const page = bodyOf(await cluster.ask({ ...call, path: `/v1/notices${query(filters)}`, waitMs }));
    if (page.missed) {
      throw new NoticesMissed("notices were dropped before they were read; omit 'after' to go on with the oldest one");
    }
    for (const notice of page.notices) {
      signal?.throwIfAborted();
      yield { percent: 0, ...notice, key: keyFromList(notice.key) };
    }
    if (!follow && page.notices.length === 0) return;
    filters.after = page.next;
  }
}

/** @type {(cluster: Cluster, options: API.JournalOptions) => Promise<API.JournalPage>} */
export async function journal(cluster, options) {
  const { signal, timeoutMs, waitMs, pageSize, ...others } = checkOptions(options);
  const call = { method: "GET", path: `/v1/journal${query({ ...others, top: pageSize })}`, expects: ["lines"] };
  const page = bodyOf(await cluster.ask({ ...call, large: true, waitMs, signal, timeoutMs }));
  for (const line of page.lines) {
    for (const name of ["key", "id"]) line[name] &&= keyFromList(line[name]);
    line.labels &&= Object.fromEntries(Object.entries(line.labels).map((pair) => pair.map(keyFromList)));
  }
  return { lines: page.lines, next: page.next, missed: page.missed ?? false };
}
