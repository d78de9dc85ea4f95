// The sample data of the console. It comes from the locale data in Node, so an installed package needs no download.
import { QuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import type { Log } from '@quorate/log'

/** The topic that the sample traffic appends to. */
export const SAMPLE_TOPIC = 'sample-visits'
const LANGUAGES = ['en', 'de', 'es', 'fr']
const SESSIONS = 20
const ABSENT = { absent: true } as const

function tables(): Readonly<Record<string, readonly (readonly [id: string, value: object])[]>> {
  const named = (type: Intl.DisplayNamesType, codes: readonly string[]): [string, object][] => {
    const names = LANGUAGES.map(
      (language) => new Intl.DisplayNames(language, { type, fallback: 'none' }),
    )
    return codes
      .filter((code) => names[0]?.of(code) !== undefined)
      .map((code) => [
        code,
        Object.fromEntries(LANGUAGES.map((language, at) => [language, names[at]?.of(code)])),
      ])
  }
  const letters = Array.from({ length: 26 }, (_, at) => String.fromCharCode(97 + at))
  const pairs = letters.flatMap((first) => letters.map((second) => first + second))
  return {
    countries: named(
      'region',
      pairs.map((code) => code.toUpperCase()),
    ),
    currencies: named('currency', Intl.supportedValuesOf('currency')),
    languages: named('language', pairs),
  }
}

/** Writes several hundred keys below `sample/`, some with a TTL. Keys that exist stay as they are. */
export async function loadSampleKeys(kv: KvClient): Promise<void> {
  for (const [table, rows] of Object.entries(tables()))
    await Promise.all(
      rows.map(([id, value]) =>
        kv.compareAndSet(`sample/${table}/${id}`, ABSENT, JSON.stringify(value)),
      ),
    )
  await Promise.all(
    Array.from({ length: SESSIONS }, (_, at) =>
      kv.compareAndSet(`sample/sessions/${100 + at}`, ABSENT, '{"role":"guest"}', {
        ttlMs: (at + 1) * 600_000,
      }),
    ),
  )
}

/** Creates a topic with one consumer group that is up to date and one that lags. */
export async function loadSampleTopic(log: Log): Promise<void> {
  await log.createTopic(SAMPLE_TOPIC, { partitions: 3, retention: { bytes: 16_777_216 } })
  await log.append(
    SAMPLE_TOPIC,
    (tables()['countries'] ?? []).map(([key]) => ({ key, value: '{"page":1}' })),
  )
  await log.resetGroup(SAMPLE_TOPIC, 'analytics', { to: 'next' })
  await log.resetGroup(SAMPLE_TOPIC, 'archive', { to: 'first' })
}

/** Uploads each table as a blob to the host at `origin`. */
export async function loadSampleBlobs(
  origin: string,
  credentials: Readonly<Record<string, string>>,
): Promise<void> {
  const headers = { ...credentials, 'content-type': 'application/json' }
  for (const [table, rows] of Object.entries(tables())) {
    const body = JSON.stringify(Object.fromEntries(rows), null, 2)
    const signal = AbortSignal.timeout(30_000)
    const response = await fetch(`${origin}/v1/blobs/sample/${table}.json`, {
      method: 'PUT',
      headers,
      body,
      signal,
    })
    const { error } = (await response.json()) as { error?: { message: string } }
    if (error !== undefined)
      throw new QuorateError('UNAVAILABLE', `a sample blob was not stored: ${error.message}`)
  }
}
