/// The versions of each ``KnownScript``. Their texts belong to the libraries, so only hashes are here.
enum ScriptVersions {
    /// The digest is the SHA-1 of the text as the library sends it, so `EVALSHA` works without loading. The fingerprint
    /// is that of ``ScriptToken/plainText(of:)``. The error for an unknown script names both.
    typealias Version = (digest: String, fingerprint: String)

    /// By the script's name. A comment gives the earliest release of the library in which the text was seen.
    static let all: [String: [Version]] = [
        "limits-fixed": [
            ("628bd136a573a06b346879695681af12ccef300f", "c6cfbd6f8c4fae69f8a3c3b7e930fc6a37a5597f")  // 3.0.0
        ],
        "limits-clear": [
            ("f2994557f1daca13bfef97c2a31ca4b174e031ca", "74b724a5534a608cf74beb4051bc33c970606a12")  // 3.0.0
        ],
        "django-redis": [
            ("f4a7da3e5d8ea3b46642af08427151cae0190400", "5ee990a0de766838f636650cfac03af6473c8c04")  // 7.0.0
        ],
        "fastapi-limiter": [
            ("a3f9e982197e9e887f6b5dcb7ec273863bb83aad", "e5a2bb4d54a39a77f77da3ddae4a9cde59433e6e")  // 0.1.6
        ],
        "laravel-add": [
            ("a08c9c69b7c07ae2485190873b90d128a23e502d", "01b05c6bf89c7d7be88a5abac8291672d3648b37")  // 8.83
        ],
        // Derived from the script of 5.0.0. It has the digest that another project reports for 6.0.1.
        "express-6": [
            ("895b92e1712734e1b464999be23953485475357b", "563a9ed4706ab8cd778e9f98d44b9dbb4d296249")  // 6.0.1
        ],
        "express": [
            ("81dbecea94d2d10514719b20ed51faf711529d9d", "d8025767912beccd2eb7b336444a6d46275022d1")  // 4.2.3
        ],
        "express-4.1": [
            ("3f424a504987d231baa2e19159bb5def8ad32f87", "317b7c543a37c8605f824f28214fe3ee4513f3d6"),  // 4.0.0
            ("b829ec02dca78a148dfc75dd3c86f488ed007c68", "55583e1c6a48de8cda6e3b61b9fb761ff3eb1be5"),  // 4.2.1
        ],
        "express-look": [
            ("6aeb97ed6086dcdeafdc6fda3999a0d0e38ec96a", "8911b6f242b19ee865e1c7a1235f94dd842c2556")  // 4.1.0
        ],
        "rate-limiter-flexible": [
            ("a1de965f42e177aa339706bd580f049065eca79a", "27422303ea9acdf1fec02eb3eb7f64c4fc9d91ca")  // 2.0.0
        ],
        "rate-limiter-flexible-valkey": [
            ("0aa93fe6a34317527000a66828426c0ae2104618", "a88c67fd19db5d7857dcaa73f03e8fc97083bc4c")  // 6.0.0
        ],
        "fastify": [
            ("b8a19d47785922bb04e7a9fdb49e90d89be1b8af", "96bf79369fe256d1b733600b124ceec0480c1773")  // 10.3.0
        ],
        "fastify-10.0": [
            ("f80d0c65a05e27559602a2b43fbe989df31fc5f6", "0bc1fed8e8884002b5127b2f1d61929bde3e2503")  // 10.0.0
        ],
        "fastify-10.2": [
            ("b72d57bf75a045b8d6f72ca5b553e356583723f0", "ab91716882d8167778477092ccf2ad06c09045ce")  // 10.2.0
        ],
        "fastify-9": [
            ("3f481dd9e75a7c63c2facb091af19e1ab17f2cc7", "acb46908a4b296f30f7dda25bb779ef23b2c5232")  // 9.0.0
        ],
        "fastify-look": [
            ("4c7d9ef62b3d4f8efd8d11d5d2fd1a56b1e723bc", "170bbbd1ed870bfc9c5cf7172e97ba1abe828630")  // 11.1.0
        ],
        "nestjs": [
            ("f1e0da9c495676ab6904eb80db1f2811d5347f58", "e601bb23e15d8c30362c911c10e73581706af690")  // 1.0.0
        ],
        "ulule": [
            ("f74233f556d3f99c50b61169cf8aa8d5deb63fb2", "dd472b834f9f294468e4b75532a12f3dd074df72")  // 3.9.0
        ],
        "ulule-look": [
            ("566f5c6a17e5fddb9a10bf389f754edd0d899c61", "3e83f8e6f3781b64e6163b048f9bcb1545417ff2")  // 3.9.0
        ],
        "kong": [
            ("c0c8112b7b72f6e62996d9728dce30fac38286b6", "b8dd15d0e16422ab96e3a76380c206d3dd9a6624")  // 3.4.0
        ],
        "kong-sync": [
            ("5d30863604236a151eb61aae06fd7c8ba051d3e0", "7dc29da277432eef793252bb122b108e4848b597")  // 3.4.0
        ],
        "apisix": [
            ("4290663dbaf4059eff26fa6a41958a298e9391b5", "54f48fc0b3d1dcae83682865fcf07d4912a2da0a")  // 3.18.0
        ],
        "apisix-3.3": [
            ("a6c8920a2a771731d5551d404f57f63491af8fac", "3c6dad32ca25f23e8c643d29e9bd61d2a6abaac8")  // 3.3.0
        ],
        // From the pull request that added it, and not from a release.
        "envoy-refund": [
            ("aa8d3939a8ae0449a72a394dff41bf0e1fbc4cb7", "828fbb1f44e3523fa4f1f82570da21b8f2410a85")  // #1140
        ],
        "throttled-fixed": [
            ("957dd5853a45ba2455f6c8b90798cb5d76a0acda", "2399c1c93073f2053a1e2b371e40f59168f910be")  // 1.1.0
        ],
        "limits-moving": [
            ("d19f37c18768a509dbf1310a257bfc35be65609f", "ee32eda12282c09010760d7ad5a8d46d4f3dbb7f"),  // 3.0.0
            ("bec85d5af0739203306474d2cac591c3d6f907d2", "a2548221ceb713eaaed122c6ddb15dc2a9ff7f2e"),  // 3.1.6
            ("19c9778cd6391e2ee9f90aa518bf56256d15b4ae", "9f409403e37870d19f65ea3ffb6411f91ae169ca"),  // 3.5.0
            ("741eab638ba93ed71020bb821c45c022d0fa02c4", "b0d6acd4e2ec85febfb80df7d9ec93b3b31c1fce"),  // 5.0.0
        ],
        "limits-moving-look": [
            ("f2ef2962263bbe72f66f5bbd0da234e74d880068", "47fea55175ed4500740643e2ab7b9ee0ab4fbd1e"),  // 4.0.0
            ("ad795214f59fe26d6fdec07973836dd16586f5ec", "5df0ecb6e303ee4fd5940123e54bb43d49cd9a6e"),  // 5.0.0
        ],
        "limits-3.10-moving-look": [
            ("bf95c654b6be0a54713252ef2362a25546faf877", "7e1a2848ed6035be4939b5bf0a7a6fa76e6d3f6a")  // 3.10.0
        ],
        "limits-3.0-moving-look": [
            ("3136f0028c572d2959b5cdc5ec15b287fab6a9ff", "5628c9464be5bdf425729292247463866682f321")  // 3.0.0
        ],
        "limits-sliding": [
            ("e8ac2a60cb040b0dbb56815a1e9c6fd032ce62e7", "ff7a9f9f9abb8619047b147b62b3a330aa4c4e40")  // 4.1
        ],
        "limits-sliding-look": [
            ("e7a0a27d4101baabb124af209bb0245197a359a1", "0ce5b4cfc8def91844915c96764d0f8179a2f248")  // 4.1
        ],
        "throttled-sliding": [
            ("e2be2bb446d8824c5a0ef425a63ad79984f4ceac", "bc47dcd89242641c6036706ec588a8a72d43f3e5")  // 2.2.2
        ],
        "throttled-2.2.1-sliding": [
            ("5f013618c9d1555829a56a9c240f00d6b91fc10c", "51e4a71e4647ffab303f2bb9301348f1a5e5cd33")  // 2.2.1
        ],
        "throttled-1.1-sliding": [
            ("eeda3f8f943f4ac572fa61f88c0fa28de9f5ed44", "f147040672424da063af939be25511e1aa7d8602"),  // 1.1.0
            ("b10cc91ef32b1958f6e5518e47141af7ef8d20c0", "f147040672424da063af939be25511e1aa7d8602"),  // 2.1.0
        ],
        "laravel-duration": [
            ("29cc07bd431ccbf64637e5dcb60484560fdfa2da", "6383e78eed88d13eb794f2a566ab2a95bbae7c78")  // 8.83
        ],
        "laravel-duration-look": [
            ("1c5d436d6863e949247f4fa66fa1e32b7fa18da9", "7b1a4a183656c7b8c46dee9061affa0637d296ab")  // 8.83
        ],
        "throttled-bucket": [
            ("8d9d99ca5016d3ebae79cc18ae26f7090a9958c3", "f15f74d4b5d415e175353c429ac7dcba348885b4"),  // 1.1.0
            ("0b375fed3ba31d8ff89c0d87f05a47222c294639", "9ab395fb48f13aecc8e034d5534807089ae7dbb9"),  // 3.0.0
        ],
        "throttled-leaking": [
            ("8621c257a111c629836591d46b6676a696b9dce9", "fa386284a243c174c89ce27faff88601f077fb33"),  // 1.1.0
            ("3e5979d2e18e05ce09fefed798c7dcce85173ad3", "972146cbe6170559e789b4f7e8fbd7acd86701ea"),  // 3.0.0
        ],
        "throttled-gcra": [
            ("8890b089cb79a70e39d548f74e02f684a9afd118", "912a0ebff7ac310ec6f060914af3225b77db92bb"),  // 1.1.0
            ("d12c85776287aa2a578c38543dd9088a2cf85f31", "912a0ebff7ac310ec6f060914af3225b77db92bb"),  // 2.0.1
            ("7ba76a0c250265be51a5673a98c031791909ed2d", "c278f8d27a369c74e148e25b1c668681311d043a"),  // 2.2.1
            ("6451cdc7599bd26c524ecfadb8e3daa985d63baf", "b84c5a1c64006f1db06a1eadfe3d696249bf597a"),  // 3.4.1
        ],
        "throttled-gcra-look": [
            ("1869cf4de25b8cae14b152d492f866246c07a53c", "91e8f8b5ab0ff98fdadee413c14c8651c95d84d2"),  // 1.1.0
            ("d2fa85338609040e69a320746b48877574001859", "91e8f8b5ab0ff98fdadee413c14c8651c95d84d2"),  // 2.0.1
            ("90b6d68823beeb34f07442b055f7712786bb4247", "caec2fe655c389a444294a8de46814b77ad619e3"),  // 3.4.1
        ],
        "redis-rate": [
            ("f52a5b566060d79fd321d695df55bc918339c4aa", "f2611c15d73300b26a2f2b76e807145659240120")  // 9.1.1
        ],
        "redis-rate-at-most": [
            ("054143318f521948424aa25df61d7f7ba835a9d7", "8ce3f8f2e0cbfbbea44323511a336b154be56f11")  // 9.1.1
        ],
        "spring": [
            ("775635cca91092477cbcee85fd800accb6adc4b2", "4d88b8cb36745c3815db2f61245b9176d1a55c8b"),  // 4.0.1
            ("0ad5736ed1c04aae6ec194376c784b89b8c08a7a", "7bd44bcc6318e96bf499c7b311e5bcdba866c225"),  // 4.3.0
        ],
        "traefik": [
            ("a82138cfb0cc9aa6e05d666c1f912744aefbe711", "4de0f4656154b6ad20dfe247e6e8c7998d5add85"),  // 3.4.0
            ("3d93177e9b9a18f241edddc8d7e7fa1c47ae4eb6", "4de0f4656154b6ad20dfe247e6e8c7998d5add85"),  // 3.6.22
        ],
    ]
}
