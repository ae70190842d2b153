#!/usr/bin/env bash
# Searches all states of each model, with Spin. Then it removes each guard in turn, and demands a counterexample.
#
#     check.sh                         all models and guards
#     check.sh MODEL [GUARD]           one model, or the counterexample of one guard, as a story
set -euo pipefail
cd "$(dirname "$0")"

maximum_depth=1000000
maximum_megabytes=3500

work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
failures=0

guards_of() { grep -oE 'NO_GUARD_[A-Z_]+' "$1.pml" | sort -u; }

# Searches the states of a model, and leaves what Spin says in $work/out. The second argument is for the preprocessor of
# the model, and the third one for the C compiler.
search() {
    cp "$1.pml" "$work/"
    (
        cd "$work"
        spin ${2:+"$2"} -a "$1.pml"
        cc -O1 -w -DSAFETY ${3:+"$3"} -DMEMLIM="$maximum_megabytes" -o pan pan.c
        ./pan -m"$maximum_depth"
    ) >"$work/out" 2>&1 || true
}

# A search counts only if it went through all states, and if each line of the model was of use.
is_complete() {
    grep -q 'errors: 0' "$work/out" \
        && ! grep -qE 'not completed|too small|truncated|MEMLIM|out of memory|aborted' "$work/out" \
        && ! grep -E 'of [0-9]+ states\)' "$work/out" | grep -qv '(0 of'
}

has_counterexample() { grep -q 'assertion violated' "$work/out" && ! grep -q 'invalid array index' "$work/out"; }

report() {
    local name="$1" is_expected="$2" result="$3"
    local states seconds
    states="$(sed -nE 's/^ *([0-9.e+]+) states, stored.*/\1/p' "$work/out")"
    seconds="$(sed -nE 's/^pan: elapsed time ([0-9.e+-]+) seconds/\1/p' "$work/out")"
    printf '%-36s %12s %8s  %s\n' "$name" "${states:--}" "${seconds:--}" "$result"
    "$is_expected" || { failures=$((failures + 1)) && cat "$work/out"; }
}

check_model() {
    search "$1"
    if is_complete; then report "$1" true 'holds in all states'; else report "$1" false 'FAILS'; fi
}

# The search goes by breadth, so it finds a shortest counterexample.
check_guard() {
    search "$1" "-D$2" -DBFS
    local name="  without ${2#NO_GUARD_}"
    if has_counterexample; then report "$name" true 'counterexample'; else report "$name" false 'NO COUNTEREXAMPLE'; fi
}

tell() {
    search "$1" "-DNO_GUARD_$2" -DBFS
    (cd "$work" && spin "-DNO_GUARD_$2" -t -T "$1.pml") | sed '/^spin: /,$d'
}

if [ $# -eq 2 ]; then
    tell "$1" "$2"
    exit
fi

if [ $# -eq 0 ]; then
    # One model for each processor, the longest first. The output of each comes as a whole.
    printf '%-36s %12s %8s  %s\n' model states seconds result
    ls -S -- *.pml | sed 's/[.]pml$//' \
        | xargs -P "$(nproc)" -I MODEL bash -c 'text="$(./check.sh MODEL 2>&1)" && echo "$text" || { echo "$text"; exit 1; }'
    exit
fi

check_model "$1"
for guard in $(guards_of "$1"); do check_guard "$1" "$guard"; done
[ "$failures" -eq 0 ] || { echo "$failures results are not as expected" >&2 && exit 1; }
