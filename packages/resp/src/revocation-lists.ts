// Node reads only the first revocation list of a text. `@quorate/transport-ws` has the same function.
import type { SecureContextOptions } from 'node:tls'

// OpenSSL skips a list that is commented out: one counts at the start of a line, or right behind another.
const LIST = /(?<=^\uFEFF?|-----)-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----/gm

/** The same options, inherited ones too, with each revocation list in a text of its own. */
export function withEachList<Options extends SecureContextOptions>(options: Options): Options {
  if (!options.crl) return options
  const crl = [options.crl].flat().flatMap<string | Buffer>((each) => {
    const text = ArrayBuffer.isView(each) ? new TextDecoder().decode(each) : String(each)
    return text.match(LIST) ?? [each]
  })
  return { __proto__: options, ...options, crl }
}
