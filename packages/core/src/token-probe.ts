// How a client with a token marks the connection attempt in which it only learns where the port expects that token.

/** The name of the header, or of a page's query parameter. A listener must not treat such an attempt as a sign-in, unless its server asks for tokens. */
export const TOKEN_PROBE = 'quorate-token-probe'
