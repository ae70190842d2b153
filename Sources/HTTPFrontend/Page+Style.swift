extension Page {
    static let style = #"""
        :root {
          --back: #f6f7f9; --card: #ffffff; --text: #1b2027; --quiet: #565f6b; --edge: #d9dde3;
          --good: #0b62a4; --bad: #b3261e; --accent: #0b62a4;
          font: 16px/1.45 system-ui, sans-serif; background: var(--back); color: var(--text);
        }
        @media (prefers-color-scheme: dark) {
          :root {
            --back: #14171b; --card: #1d2127; --text: #e8eaed; --quiet: #a7afba; --edge: #363c45;
            --good: #7db8ea; --bad: #ff9a90; --accent: #7db8ea;
          }
        }
        * { box-sizing: border-box; }
        [hidden] { display: none !important; }
        body { margin: 0 auto; padding: 1rem; max-width: 76rem; }
        header { display: flex; align-items: baseline; gap: 1rem; flex-wrap: wrap; }
        h1 { font-size: 1.4rem; margin: 0; }
        h2 { font-size: 1rem; margin: 0 0 .6rem; }
        p { margin: .4rem 0; }
        #health { margin: 0; color: var(--quiet); }
        #health.wrong { color: var(--bad); font-weight: 600; }
        .quiet { color: var(--quiet); font-size: .85rem; }
        #all { display: grid; gap: 1rem; margin-top: 1rem; grid-template-columns: repeat(2, minmax(0, 1fr)); }
        section, #login {
          background: var(--card); border: 1px solid var(--edge); border-radius: .6rem; padding: 1rem; min-width: 0;
        }
        .wide { grid-column: 1 / -1; }
        .chart { display: flex; flex-direction: column; }
        #login { margin: 3rem auto; max-width: 34rem; }
        .figures { display: flex; flex-wrap: wrap; gap: .6rem 1.1rem; margin: 0 0 .6rem; padding: 0; list-style: none; }
        .figures b { display: block; font-size: 1.4rem; font-weight: 400; font-variant-numeric: tabular-nums; }
        svg { width: 100%; height: 5rem; display: block; border-bottom: 1px solid var(--edge); }
        .chart svg { flex: 1 0 5rem; height: auto; min-height: 0; }
        polyline { fill: none; stroke: var(--good); stroke-width: 2; vector-effect: non-scaling-stroke; }
        #line-refused { stroke: var(--bad); stroke-dasharray: 5 3; }
        .swatch { display: inline-block; width: 1.4rem; border-top: 2px solid var(--good); vertical-align: middle; }
        .swatch.bad { border-top: 2px dashed var(--bad); margin-left: .8rem; }
        #members { list-style: none; margin: 0 0 .8rem; padding: 0; display: grid; gap: .4rem; }
        #members li { display: flex; gap: .6rem; align-items: center; flex-wrap: wrap; }
        .node, #ranges span { color: #fff; font-weight: 600; border-radius: .25rem; text-align: center; }
        .node { min-width: 1.8rem; padding: .1rem .4rem; }
        #ranges { display: grid; grid-template-columns: repeat(16, 1fr); gap: 3px; }
        #ranges span { font-size: .75rem; line-height: 1.7rem; }
        .n0 { background: #b0243a; } .n1 { background: #0b62a4; } .n2 { background: #9a4300; }
        .n3 { background: #00704f; } .n4 { background: #8a2a6b; } .n5 { background: #5b3fa8; }
        .n6 { background: #705500; } .n7 { background: #4a5560; }
        .none { background: repeating-linear-gradient(45deg, #5a5f66 0 4px, #3f4349 4px 8px); }
        .scroll { overflow-x: auto; }
        table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; font-size: .9rem; }
        th, td { text-align: left; padding: .3rem .8rem .3rem 0; border-bottom: 1px solid var(--edge);
          white-space: nowrap; }
        th { font-weight: 600; white-space: normal; vertical-align: bottom; }
        .n { text-align: right; }
        .wrong { color: var(--bad); }
        td button { font: inherit; text-align: left; background: none; border: 0; padding: 0; color: var(--accent);
          text-decoration: underline; cursor: pointer; white-space: normal; word-break: break-all; min-width: 8rem; }
        meter { width: 4rem; vertical-align: middle; margin-right: .4rem; }
        .line { display: flex; gap: .6rem; flex-wrap: wrap; align-items: end; }
        input, .line button { font: inherit; padding: .4rem .6rem; border: 1px solid var(--quiet);
          border-radius: .35rem; background: var(--card); color: var(--text); max-width: 100%; }
        .line button { cursor: pointer; }
        :focus-visible { outline: 3px solid var(--accent); outline-offset: 2px; }
        #timeline { list-style: none; margin: 0; padding: 0; max-height: 18rem; overflow-y: auto; }
        #timeline li { padding: .25rem 0; border-bottom: 1px solid var(--edge); font-size: .9rem; }
        time { color: var(--quiet); margin-right: .6rem; font-variant-numeric: tabular-nums; }
        @media (max-width: 50rem) {
          #all { grid-template-columns: minmax(0, 1fr); }
          #ranges { grid-template-columns: repeat(8, 1fr); }
          meter { display: none; }
        }
        """#
}
