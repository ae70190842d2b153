extension ComparisonPage {
    /// The page looks like the one that every node serves. A test compares the colours.
    static let style = """
        :root {
          --back: #f3f5f8; --card: #ffffff; --text: #171c24; --quiet: #59626f; --edge: #dfe3e9;
          --blue: #1461c4; --red: #bd1f24;
          font: 16px/1.45 system-ui, sans-serif; background: var(--back); color: var(--text);
        }
        @media (prefers-color-scheme: dark) {
          :root {
            --back: #101318; --card: #1a1e25; --text: #e8ebef; --quiet: #a0a9b6; --edge: #2d333d;
            --blue: #74b0ff; --red: #ff8a85;
          }
        }
        * { box-sizing: border-box; }
        body { margin: 0 auto; padding: 1rem; max-width: 76rem; }
        header { display: flex; align-items: baseline; gap: 0 1rem; flex-wrap: wrap; }
        h1 { font-size: 1.4rem; margin: 0; }
        h2 { font-size: 1rem; margin: 0 0 .6rem; overflow-wrap: anywhere; }
        p { margin: .4rem 0; }
        ul { margin: 0; padding-left: 1.2rem; }
        .quiet { color: var(--quiet); font-size: .85rem; }
        main { display: grid; gap: 1rem; margin-top: 1rem; grid-template-columns: repeat(2, minmax(0, 1fr)); }
        section { background: var(--card); border: 1px solid var(--edge); border-radius: .6rem; padding: 1rem;
          min-width: 0; }
        .wide { grid-column: 1 / -1; }
        .figures { display: flex; flex-wrap: wrap; gap: .6rem 1.6rem; margin: 0 0 .6rem; padding: 0; list-style: none; }
        .figures b { display: block; font-size: 1.4rem; font-weight: 400; font-variant-numeric: tabular-nums; }
        .figures small { color: var(--quiet); font-size: .85rem; }
        svg { width: 100%; height: 8rem; display: block; border-bottom: 1px solid var(--edge); }
        polyline { fill: none; stroke: var(--blue); stroke-width: 2; vector-effect: non-scaling-stroke; }
        polyline.bad { stroke: var(--red); stroke-dasharray: 5 3; }
        .incident { fill: var(--red); fill-opacity: .12; }
        .swatch { display: inline-block; width: 1.4rem; border-top: 2px solid var(--blue); vertical-align: middle;
          margin-right: .3rem; }
        .swatch.bad { border-top: 2px dashed var(--red); margin-left: .8rem; }
        .scroll { overflow-x: auto; }
        table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; font-size: .9rem; }
        th, td { text-align: left; padding: .3rem .8rem .3rem 0; border-bottom: 1px solid var(--edge);
          white-space: nowrap; }
        th { font-weight: 600; }
        thead th { white-space: normal; vertical-align: bottom; }
        tbody th { font-weight: 400; white-space: normal; word-break: break-all; min-width: 8rem; }
        .n { text-align: right; }
        .wrong { color: var(--red); }
        :focus-visible { outline: 3px solid var(--blue); outline-offset: 2px; }
        @media (max-width: 50rem) { main { grid-template-columns: minmax(0, 1fr); } }
        """
}
