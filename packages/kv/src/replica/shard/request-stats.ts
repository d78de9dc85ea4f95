// Counts the requests of one replica and samples their keys, so that a busy range can be split by load.
import { rawKey } from '../../key.ts'
import { hexOf } from '../../machine/key-range.ts'
import { keyCountOfGet } from '../../machine/query.ts'
import { askedKey } from '../asked-key.ts'

const SAMPLE_EVERY = 64
const SAMPLES = 64
/** A prime above the number of keys in a get. */
const SAMPLE_STRIDE = 7_919

/** The load of one replica. */
export class RequestStats {
  /** The number of commands and reads so far. */
  requests = 0
  /** Recently requested keys, in hexadecimal. */
  readonly samples: string[] = []
  readonly #isSampling: boolean

  constructor(isSampling: boolean) {
    this.#isSampling = isSampling
  }

  /** A get counts once for each key, since it may combine that many calls. */
  count(kind: 'command' | 'query', payload: Uint8Array): void {
    const first = this.requests
    this.requests += (kind === 'query' && keyCountOfGet(payload)) || 1
    const sample = Math.ceil(first / SAMPLE_EVERY)
    if (!this.#isSampling || sample * SAMPLE_EVERY >= this.requests) return
    // The position rotates, or gets of equal size would always be sampled at the same one.
    const key = askedKey(kind, payload, (sample * SAMPLE_STRIDE) % (this.requests - first))
    if (key !== undefined) this.samples[sample % SAMPLES] = hexOf(rawKey(key))
  }
}
