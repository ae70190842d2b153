extension Page {
    static let content = #"""
        <header>
          <h1>Millrace</h1>
          <p id="health" role="status">connecting …</p>
        </header>
        <main>
          <form id="login" hidden>
            <h2>This node needs a token</h2>
            <p id="refusal"></p>
            <label for="token">Token with the scope <code>read</code></label>
            <div class="line">
              <input id="token" type="password" autocomplete="off" required>
              <button>Show the cluster</button>
            </div>
            <p class="quiet">This tab keeps it until you close it.</p>
          </form>
          <div id="all" hidden>
            <section class="chart" aria-labelledby="h-traffic">
              <h2 id="h-traffic">Traffic</h2>
              <ul class="figures">
                <li><span class="quiet">requests a second</span><b id="requests">–</b></li>
                <li><span class="quiet">refused</span><b id="refused">–</b></li>
                <li><span class="quiet">decided in place</span><b id="inplace">–</b></li>
                <li><span class="quiet">half within</span><b id="median">–</b></li>
                <li><span class="quiet">99 % within</span><b id="p99">–</b></li>
              </ul>
              <svg id="chart" viewBox="0 0 600 80" preserveAspectRatio="none" role="img"
                aria-label="Requests of the last two minutes: all, and those that were refused">
                <polyline id="line-all"></polyline><polyline id="line-refused"></polyline>
              </svg>
              <p class="quiet legend"><span class="swatch all"></span>requests
                <span class="swatch bad"></span>refused, last two minutes</p>
            </section>
            <section aria-labelledby="h-cluster">
              <h2 id="h-cluster">Cluster</h2>
              <ul id="members"></ul>
              <div id="ranges" role="img"></div>
              <p class="quiet">Each square is one of the 64 key ranges, with the node that owns it.</p>
            </section>
            <section class="wide" aria-labelledby="h-keys">
              <h2 id="h-keys">Busiest keys</h2>
              <div class="scroll" tabindex="0" role="region" aria-labelledby="h-keys">
                <table>
                  <thead><tr><th>Key</th><th>Rule</th><th class="n">Requests refused/s</th>
                    <th class="n">Tokens admitted/s</th>
                    <th>Tokens left</th><th class="n">Holders</th><th class="n">Range</th>
                    <th class="n">Owner</th></tr></thead>
                  <tbody id="keys"></tbody>
                </table>
              </div>
              <p id="no-keys" class="quiet">No key was used in the last second.</p>
            </section>
            <section aria-labelledby="h-follow">
              <h2 id="h-follow">Follow a key</h2>
              <form id="follow">
                <div class="line">
                  <label>Rule <input id="follow-rule" list="rule-names" required maxlength="64"></label>
                  <datalist id="rule-names"></datalist>
                  <label>Key <input id="follow-key" required></label>
                  <button>Follow</button>
                  <button type="button" id="stop" hidden>Stop</button>
                </div>
              </form>
              <p id="follow-note" role="status"></p>
              <div id="followed" hidden>
                <p><bdi id="followed-name"></bdi>: <strong id="followed-tokens"></strong>
                  <span id="followed-rates"></span></p>
                <svg id="followed-chart" viewBox="0 0 600 80" preserveAspectRatio="none" role="img"
                  aria-label="Tokens left in the last two minutes"><polyline id="line-tokens"></polyline></svg>
              </div>
            </section>
            <section aria-labelledby="h-timeline">
              <h2 id="h-timeline">What happened</h2>
              <ol id="timeline" tabindex="0"></ol>
            </section>
            <section class="wide" aria-labelledby="h-rules">
              <h2 id="h-rules">Rules</h2>
              <div class="scroll" tabindex="0" role="region" aria-labelledby="h-rules">
                <table>
                  <thead><tr><th>Rule</th><th class="n">Requests refused/s</th><th class="n">Requests allowed/s</th>
                    <th class="n">Requests undecided/s</th><th>Limit</th></tr></thead>
                  <tbody id="rules"></tbody>
                </table>
              </div>
            </section>
            <section class="wide" aria-labelledby="h-trial">
              <h2 id="h-trial">Try another limit</h2>
              <form id="trial">
                <div class="line">
                  <label>Beside the rule <input id="trial-rule" list="rule-names" required size="14"></label>
                  <label>Tokens <input id="trial-tokens" inputmode="numeric" pattern="[0-9]+" required size="7"></label>
                  <label>per <input id="trial-per" value="1s" required size="4"></label>
                  <label>Burst <input id="trial-burst" inputmode="numeric" pattern="[0-9]+" size="7"></label>
                  <button>Try</button>
                  <button type="button" id="end-trial">End the trial</button>
                </div>
              </form>
              <p id="trial-result" class="quiet" role="status">The rule in force keeps deciding. The table above shows
                whom the new limit would refuse.</p>
            </section>
          </div>
        </main>
        """#
}
