// Node reads only the first revocation list of a text. `@quorate/transport-ws` has the same function.
import type { SecureContextOptions } from 'node:tls'

const LIST = /-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----/g

/** The same options, inherited ones too, with each revocation list in a text of its own. */
export function withEachList<Options extends SecureContextOptions>(options: Options): Options {
  if (!options.crl) return options
  const crl = [options.crl].flat().flatMap<string | Buffer>((each) => {
    const text = ArrayBuffer.isView(each) ? new TextDecoder().decode(each) : String(each)
    return text.match(LIST) ?? [each]
  })
  return { __proto__: options, ...options, crl }
}
