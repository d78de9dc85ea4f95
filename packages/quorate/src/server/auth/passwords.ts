// Passwords as hashes that cost memory: each has its own parameters, so that those of new ones can grow. Few are
// worked out at a time, in threads of their own, so that no number of attempts stops a host.
import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import type { ScryptOptions } from 'node:crypto'
import type { FairPool } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { fairPool, FairQueue } from '@quorate/core/internal'
import type { KvSecret } from '@quorate/kv'

/** 32 MiB, and about a fifth of a second. */
const COST_LOG2 = 15
const BLOCK_SIZE = 8
const ROUNDS = 3
const SALT_BYTES = 16
const HASH_BYTES = 32
/** Most memory of one hash: a record with other parameters is refused. */
const MEMORY_MAX = 134_217_728
/** Most work of one hash, four times that of a new one: users choose the parameters of their own. */
const WORK_MAX = 4 * 2 ** COST_LOG2 * BLOCK_SIZE * ROUNDS
const AT_A_TIME = 2
const WAITING_MAX = 64
/** Most that may wait from one address. */
const WAITING_PER_ADDRESS_MAX = 8
/** Most bytes of a password. */
export const PASSWORD_BYTES_MAX = 1_024
const PASSWORD_CHARACTERS_MIN = 8

/** What a new password must have. */
export const PASSWORD_RULE: string = `at least ${PASSWORD_CHARACTERS_MIN} characters and at most ${PASSWORD_BYTES_MAX} bytes`

/** Whether a value meets {@link PASSWORD_RULE}. */
export function isValidPassword(value: unknown): boolean {
  if (typeof value !== 'string') return false
  return value.length >= PASSWORD_CHARACTERS_MIN && Buffer.byteLength(value) <= PASSWORD_BYTES_MAX
}

/**
 * Makes what is stored of a password.
 *
 * @throws QuorateError `INVALID_ARGUMENT` for one that is too short or too long
 */
export async function hashPassword(password: string): Promise<KvSecret> {
  if (!isValidPassword(password))
    throw new QuorateError('INVALID_ARGUMENT', `a password must have ${PASSWORD_RULE}`)
  const salt = randomBytes(SALT_BYTES)
  const options = { N: 2 ** COST_LOG2, r: BLOCK_SIZE, p: ROUNDS }
  const hash = await derive(password, salt, options)
  const parts = [COST_LOG2, BLOCK_SIZE, ROUNDS, salt.toString('base64url')]
  return {
    id: randomBytes(12).toString('base64url'),
    hash: ['scrypt', ...parts, hash.toString('base64url')].join('$'),
  }
}

/** Compares passwords with hashes, within limits. */
export class PasswordChecks {
  readonly #all = fairPool(AT_A_TIME + WAITING_MAX, performance)
  readonly #perAddress = new Map<string, FairPool>()
  readonly #queue = new FairQueue(AT_A_TIME)

  /**
   * Whether a password is the one of a hash. Without a hash it takes as long, so that the time does not show which
   * users there are.
   *
   * @param user - the name that the client has given, whose share of its address's limit the check takes
   * @throws QuorateError `UNAVAILABLE` where too many wait already
   */
  async check(
    password: string,
    hash: string | undefined,
    address: string,
    user?: string,
  ): Promise<boolean> {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) return false
    const ofAddress =
      this.#perAddress.get(address) ?? fairPool(WAITING_PER_ADDRESS_MAX, performance)
    this.#perAddress.set(address, ofAddress)
    const shares = [ofAddress.open(user), this.#all.open(address)]
    try {
      if (!shares.every((share) => share.request(1)))
        throw new QuorateError('UNAVAILABLE', 'too many passwords are being checked: try again')
      return (
        (await this.#queue.run(user, () => compare(password, hash ?? NO_HASH))) &&
        hash !== undefined
      )
    } finally {
      for (const share of shares) share.close()
      if (ofAddress.used === 0) this.#perAddress.delete(address)
    }
  }
}

const NO_HASH = ['scrypt', COST_LOG2, BLOCK_SIZE, ROUNDS, 'AAAA', 'AAAA'].join('$')

async function compare(password: string, hash: string): Promise<boolean> {
  const [kind, ...fields] = hash.split('$')
  const [cost = 0, r = 0, p = 0] = fields.slice(0, 3).map(Number)
  const [salt, expected] = fields.slice(3).map((text) => Buffer.from(text, 'base64url'))
  const fits =
    kind === 'scrypt' &&
    [cost, r, p].every((value) => Number.isInteger(value) && value >= 1 && value <= 24) &&
    128 * 2 ** cost * r <= MEMORY_MAX &&
    2 ** cost * r * p <= WORK_MAX
  if (!fits || salt === undefined || expected === undefined) return false
  const found = await derive(password, salt, { N: 2 ** cost, r, p })
  return expected.length === found.length && timingSafeEqual(expected, found)
}

function derive(password: string, salt: Buffer, options: ScryptOptions): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    // The same text can be typed as different characters.
    const text = password.normalize('NFC')
    scrypt(text, salt, HASH_BYTES, { ...options, maxmem: MEMORY_MAX * 2 }, (error, key) => {
      if (error === null) resolve(key)
      else reject(error)
    })
  })
}
