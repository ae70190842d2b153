// The operations and outcomes of this module consist of the judge's values.
@_exported public import MillraceJudge
// And of plain commands.
@_exported public import MillracePlainKeys
