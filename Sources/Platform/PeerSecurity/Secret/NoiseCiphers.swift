/// The ciphers of a connection. Each direction has its own key.
package struct NoiseCiphers {
    package var sending: NoiseCipher
    package var receiving: NoiseCipher
}
