// The scripts that `EVALSHA` can name. Clients send a script again after `NOSCRIPT`, so the cache may forget any.
import { createHash } from 'node:crypto'
import { FairCache } from '../store/fair-cache.ts'

const BYTES_MAX = 16_777_216
const ENTRY_OVERHEAD_BYTES = 256

/** The most recently used scripts of a server. */
export class ScriptCache {
  readonly #sources = new FairCache<string>(BYTES_MAX)

  /** Returns the SHA-1 of the script. */
  add(source: string, user?: string): string {
    const sha = createHash('sha1').update(source, 'latin1').digest('hex')
    this.#sources.add(user, sha, source, source.length + ENTRY_OVERHEAD_BYTES)
    return sha
  }

  get(sha: string): string | undefined {
    return this.#sources.get(sha)
  }

  clear(): void {
    this.#sources.clear()
  }
}
