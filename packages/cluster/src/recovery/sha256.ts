// SHA-256 (FIPS 180-4), for the digests of recovery reports. Web Crypto is asynchronous, and absent on insecure pages.

const fraction = (root: number): number => ((root % 1) * 2 ** 32) | 0
const rotate = (word: number, bits: number): number => (word >>> bits) | (word << (32 - bits))

/** The digest in lower-case hexadecimal. */
export function sha256(bytes: Uint8Array): string {
  const primes: number[] = []
  for (let next = 2; primes.length < 64; next++)
    if (primes.every((prime) => next % prime !== 0)) primes.push(next)
  const constants = primes.map((prime) => fraction(Math.cbrt(prime)))
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64)
  const input = new DataView(padded.buffer)
  padded.set(bytes)
  input.setUint8(bytes.length, 0x80)
  input.setBigUint64(padded.length - 8, BigInt(bytes.length) * 8n)
  const schedule = new Int32Array(64)
  const word = (at: number): number => schedule[at] as number
  let state = primes.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)))
  for (let block = 0; block < padded.length; block += 64) {
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state
    for (const [at, constant] of constants.entries()) {
      if (at < 16) schedule[at] = input.getInt32(block + at * 4)
      else {
        const [x, y] = [word(at - 15), word(at - 2)]
        const low = rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)
        const high = rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10)
        schedule[at] = word(at - 16) + low + word(at - 7) + high
      }
      const choice = (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g))
      const majority = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (c & (a ^ b)))
      const sum = h + choice + constant + word(at)
      ;[a, b, c, d, e, f, g, h] = [(sum + majority) | 0, a, b, c, (d + sum) | 0, e, f, g]
    }
    const added = [a, b, c, d, e, f, g, h]
    state = state.map((value, at) => (value + (added[at] as number)) | 0)
  }
  return state.map((value) => (value >>> 0).toString(16).padStart(8, '0')).join('')
}
