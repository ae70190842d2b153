// With `module: node16`, TypeScript does not know that Node.js can `require` an ES module.
// @ts-ignore
export * from "./index.js";
