// Folders on the flat names of a blob store: a file is the blob `/a/b`, a folder the empty blob `/a/`.
// A path has no slash at its end, so that of the root is empty.
import type { BlobInfo, Blobs } from '@quorate/blobs'

const ROOT: BlobInfo = { name: '/', version: 0, sizeBytes: 0, sha256: '', modifiedMs: 0 }

export function isFolder({ name }: BlobInfo): boolean {
  return name.endsWith('/')
}

export async function find(blobs: Blobs, path: string): Promise<BlobInfo | undefined> {
  return path === '' ? ROOT : ((await blobs.stat(path)) ?? blobs.stat(`${path}/`))
}

/** The direct members of a folder. */
export async function* children(blobs: Blobs, folder: BlobInfo): AsyncGenerator<BlobInfo> {
  let start: string | undefined = isFolder(folder) ? `${folder.name}\0` : undefined
  while (start !== undefined) {
    const rest: AsyncIterable<BlobInfo> = blobs.list({ prefix: folder.name, start })
    start = undefined
    for await (const info of rest) {
      const slash = info.name.indexOf('/', folder.name.length)
      if (slash === -1 || slash === info.name.length - 1) yield info
      if (slash === -1) continue
      // Skips the content of the subfolder: "0" follows "/".
      start = `${info.name.slice(0, slash)}0`
      break
    }
  }
}

/** Members go first, so that an interrupted call leaves none without its folder. */
export async function remove(blobs: Blobs, item: BlobInfo): Promise<void> {
  for await (const child of children(blobs, item)) await remove(blobs, child)
  await blobs.delete(item.name, { ifVersion: item.version })
}

/** A move deletes only the versions that it has copied. */
export async function transfer(
  blobs: Blobs,
  item: BlobInfo,
  path: string,
  how: 'move' | 'copy' | 'shallow',
): Promise<void> {
  const found = await blobs.get(item.name)
  if (found === undefined) return
  await blobs.put(isFolder(item) ? `${path}/` : path, found.body, { type: found.info.type })
  if (how === 'shallow') return
  for await (const child of children(blobs, item)) {
    await transfer(
      blobs,
      child,
      `${path}/${child.name.slice(item.name.length).replace('/', '')}`,
      how,
    )
  }
  if (how === 'move') await blobs.delete(item.name, { ifVersion: found.info.version })
}
