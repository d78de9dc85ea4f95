// How the editor reads and writes the keys of the key-value store.
import type { Bytes, ClusterView, KeyDetail } from '../../src/server/console/view.ts'
import { inUrl, rawBytes, request } from '../data/api.ts'
import type { Draft, EditedData } from './key-editor.tsx'

function textOf(value: Bytes): Draft<number> {
  // A text area would turn carriage returns into line feeds.
  if (typeof value === 'string' && !value.includes('\r')) return { text: value }
  const text = btoa(Array.from(rawBytes(value), (byte) => String.fromCharCode(byte)).join(''))
  return { text, isBase64: true }
}

function readKey(key: Bytes): Promise<KeyDetail> {
  return request(`/api/console/key?key=${inUrl(key)}`)
}

async function write(key: Bytes, version: number, step: object): Promise<boolean> {
  const transaction = { if: [{ key, version }], do: [{ ...step, key }] }
  return (await request<{ succeeded: boolean }>('/v1/txn', transaction)).succeeded
}

async function put(key: Bytes, { text, isBase64, ttl, base = 0 }: Draft<number>): Promise<boolean> {
  const kept = ttl === undefined && base > 0 ? (await readKey(key)).entry?.ttlMs : undefined
  const wanted = ttl ? Math.round(Number(ttl) * 1_000) : kept
  const ttlMs = wanted === undefined ? undefined : Math.max(1, wanted)
  const value = isBase64 ? { base64: text.replaceAll(/\s/g, '') } : text
  return write(key, base, { type: 'put', value, ttlMs })
}

/** An edit is based on the version of its key. */
export function keyValues(view: ClusterView): EditedData<number> {
  return {
    noun: 'key',
    field: { label: 'Value', rows: 7 },
    hasTtl: true,
    refreshMs: 2_000,
    async read(key) {
      const { entry, shard } = await readKey(key)
      const leader = view.shards.find((one) => one.shard === shard)?.leader ?? 'unknown'
      const version = entry ? `Version ${entry.version}` : 'This key no longer exists'
      const facts = `${version} · shard ${shard} · leader ${leader}`
      return { ...textOf(entry?.value ?? ''), base: entry?.version, ttlMs: entry?.ttlMs, facts }
    },
    put,
    delete: (key, { base = 0 }) => write(key, base, { type: 'delete' }),
  }
}
