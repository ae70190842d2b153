import MillraceAccounts

extension Session {
    /// `EVAL` or `EVALSHA` of the script at a place in ``KnownScript/all``.
    mutating func evaluate(known place: Int, keyCount: Int, _ bytes: UnsafeRawBufferPointer) {
        guard allowsKeysWithoutRule() else { return }
        let (keys, main): (Range<Int>, Int) = (3..<3 + keyCount, 2 + KnownScript.all[place].mainKey)
        guard keyCount == KnownScript.all[place].keyCount else {
            return refuse(
                known: place, CommandFault("the script's number of keys is \(KnownScript.all[place].keyCount)"))
        }
        guard acceptsKeys(keys, bytes) else { return }
        var input = ScriptInput()
        for i in keys where i != main { input.otherKey = command(.read, key: parser.argument(i, in: bytes)).key }
        for i in 0..<min(input.arguments.count, parser.argumentCount - keys.upperBound) {
            input.arguments[i] = parser.argument(keys.upperBound + i, in: bytes)
        }
        let steps: [PlainCommand] = KnownScript.all[place].steps.map { step in
            command(step(&input), key: parser.argument(keys.lowerBound, in: bytes))
        }
        let action: PlainCommand.Action = KnownScript.all[place].action(&input)
        if let fault = input.fault { return refuse(known: place, fault) }
        if case .deleteGroup = action, let fault = fault(ofClearing: parser.argument(main, in: bytes)) {
            return refuse(known: place, fault)
        }
        gather(action, after: steps, keys: main..<main + 1, .script(place, kept: input.kept), bytes)
    }

    private mutating func refuse(known place: Int, _ fault: CommandFault) {
        noteUnsupported(fault == .noCache ? .value : .arguments, KnownScript.all[place].name)
        refuse(.badArguments, "ERR \(fault.text)")
    }
}
