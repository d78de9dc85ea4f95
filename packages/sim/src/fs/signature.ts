// A short text that stands for the names and bytes of a tree, so that a search of crash states can tell
// which of them it has seen.
import type { Inode } from './inode.ts'

/** Many states share what was durable before, which is never changed in place: its hash is made once. */
const knownHashes = new WeakMap<Uint8Array, { readonly size: number; readonly hash: number }>()

/** The signature of a file or directory as a reader sees it. */
export function signatureOf(inode: Inode): string {
  if (!inode.isDirectory) return `${inode.size}.${contentHash(inode)}`
  const entries = [...inode.entries].sort(([a], [b]) => (a < b ? -1 : 1))
  return `{${entries.map(([name, child]) => `${name}:${signatureOf(child)}`).join()}}`
}

function contentHash({ bytes, size, durable }: Inode): number {
  if (bytes !== durable) return hashOf(bytes, size)
  const known = knownHashes.get(bytes)
  if (known?.size === size) return known.hash
  const hash = hashOf(bytes, size)
  knownHashes.set(bytes, { size, hash })
  return hash
}

/** Four bytes a step. Not a CRC: a record that ends with its own CRC adds nothing to the CRC of its file. */
function hashOf(bytes: Uint8Array, size: number): number {
  const length = Math.min(size, bytes.length)
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, length >>> 2)
  let hash = 1
  for (let at = 0; at < words.length; at++) hash = mix(hash, words[at] as number)
  for (let at = words.length * 4; at < length; at++) hash = mix(hash, bytes[at] as number)
  return hash >>> 0
}

function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1)
  return product ^ (product >>> 15)
}
