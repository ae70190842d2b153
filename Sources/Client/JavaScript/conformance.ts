// This file compiles only while index.d.ts and the source have the same exports, with the same members and types.
import type * as Declared from "millrace-client";
import type * as Source from "./src/index.js";

/** Replaces each class with its parameters and public members, since private ones make every class differ. */
type Surface<Module> = {
  [Name in keyof Module]: Module[Name] extends new (
    ...parameters: infer Parameters
  ) => infer Instance
    ? [Parameters, Pick<Instance, keyof Instance>]
    : Module[Name];
};

export const sourceHasAllThatIsDeclared = (source: Surface<typeof Source>): Surface<typeof Declared> => source;
export const allOfTheSourceIsDeclared = (declared: Surface<typeof Declared>): Surface<typeof Source> => declared;
