// Whether a certificate has its key. `@quorate/transport-ws` has the same check.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { SecureContextOptions } from 'node:tls'
import { QuorateError } from '@quorate/core'

/** @throws QuorateError `INVALID_OPTIONS` where no certificate has its key */
export function checkKey(options: SecureContextOptions): void {
  // Node takes an empty text, as of a file that is being written, for a part that was left out.
  if (!options.pfx && (options.cert === '' || options.key === '')) {
    throw unusable('cert or key is empty; give the whole file')
  }
  if (lacksItsKey(options)) {
    throw unusable('cert and key do not belong together; give the key that cert was issued for')
  }
}

function unusable(reason: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `the certificates cannot be used: ${reason}`)
}

/** Node compares a key only with a certificate of its type: it takes an RSA key beside an ECDSA certificate. */
function lacksItsKey({ cert, key, passphrase, pfx }: SecureContextOptions): boolean {
  if (!cert || !key || pfx) return false
  try {
    const certificates = [cert].flat().map((each) => new X509Certificate(each))
    return ![key].flat().some((each) => {
      const own = typeof each === 'object' && 'pem' in each ? each : { pem: each, passphrase }
      const privateKey = createPrivateKey({
        key: own.pem,
        passphrase: own.passphrase ?? passphrase,
      })
      return certificates.some((certificate) => certificate.checkPrivateKey(privateKey))
    })
  } catch {
    // What cannot be read is left to Node.
    return false
  }
}
