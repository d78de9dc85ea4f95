// A synchronous implementation of SHA-256 (FIPS 180-4). A store's commands need it, because they
// must be synchronous and can run in browsers. Browsers provide only an asynchronous digest
// function.

const PRIMES = Array.from({ length: 310 }, (_, at) => at + 2).filter((number, _, all) =>
  all.every((divisor) => divisor >= number || number % divisor !== 0),
)
/**
 * The standard's constants: the first 32 fractional bits of the square roots of the first 8 primes
 * (`INITIAL`), and of the cube roots of the first 64 primes (`ROUNDS`).
 */
const INITIAL = Int32Array.from(PRIMES.slice(0, 8), (prime) => Math.sqrt(prime) * 2 ** 32)
const ROUNDS = Int32Array.from(PRIMES, (prime) => Math.cbrt(prime) * 2 ** 32)
/**
 * The standard's message schedule, shared by all calls of `sha256`. A watchdog thread can stop a
 * slow command at any point, even in the middle of such a call. That cannot affect the next call,
 * because each block of input overwrites the whole schedule.
 */
const schedule = new Int32Array(64)

type Words = [number, number, number, number, number, number, number, number]

/** Returns the digest in hexadecimal. The input must be smaller than 512 MiB. */
export function sha256(bytes: Uint8Array): string {
  const { length } = bytes
  let state = Array.from(INITIAL) as Words
  for (let start = 0; start < length + 9; start += 64) {
    for (let at = start; at < start + 64; at++) {
      const byte = at < length ? (bytes[at] as number) : at === length ? 0x80 : 0
      const index = (at - start) >> 2
      schedule[index] = (word(index) << 8) | byte
    }
    if (start + 64 >= length + 9) schedule[15] = length * 8
    state = compress(state)
  }
  return state.map((each) => (each >>> 0).toString(16).padStart(8, '0')).join('')
}

function compress(state: Words): Words {
  for (let at = 16; at < 64; at++) {
    const [x, y] = [word(at - 15), word(at - 2)]
    const sigma0 = rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)
    const sigma1 = rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10)
    schedule[at] = word(at - 16) + sigma0 + word(at - 7) + sigma1
  }
  let [a, b, c, d, e, f, g, h] = state
  for (let at = 0; at < 64; at++) {
    const sum1 = rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)
    const t1 = h + sum1 + ((e & f) ^ (~e & g)) + (ROUNDS[at] as number) + word(at)
    const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c))
    h = g
    g = f
    f = e
    e = (d + t1) | 0
    d = c
    c = b
    b = a
    a = (t1 + t2) | 0
  }
  return [a, b, c, d, e, f, g, h].map((each, at) => (each + (state[at] as number)) | 0) as Words
}

function word(at: number): number {
  return schedule[at] as number
}

function rotate(value: number, bits: number): number {
  return (value >>> bits) | (value << (32 - bits))
}
