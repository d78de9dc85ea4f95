// Reads all records of a store in pages, one shard after another, for `storeAdmin` and the CLI.
import type { RecordLink } from '../admin-link.ts'
import type { RecordPage } from './protocol.ts'

interface ExportSettings {
  readonly prefix: string
  readonly forEdit: boolean
}

interface ExportedPage extends Pick<RecordPage, 'oversized'> {
  /** The JSON of each document. */
  readonly lines: readonly string[]
  /** The part of the store that has been read with this page, from 0 to 1. */
  readonly progress: number
}

/** Yields the pages of an export. The host reads the next page while the caller uses one. */
export async function* exportPages(
  link: RecordLink,
  { prefix, forEdit }: ExportSettings,
): AsyncGenerator<ExportedPage> {
  // All requests name the shards of this moment, which the hosts can find after any reshard.
  const layouts = await link.layouts()
  const shards = layouts?.serving.length ?? link.shards
  const scan = { op: 'scan', prefix, forEdit, routing: layouts?.version } as const
  const read = (shard: number, after?: string): Promise<string> | undefined => {
    if (shard === shards) return undefined
    const page = link.ask('scan', JSON.stringify({ ...scan, shard, after }))
    // The caller may stop before it awaits the page.
    page.catch(() => {})
    return page
  }
  let [shard, count] = [0, 0]
  for (let reading = read(shard); reading !== undefined; await link.pause()) {
    const [lines, { oversized, next, total }] = split(await reading)
    count = next === undefined ? 0 : count + lines.length
    if (next === undefined) shard++
    reading = read(shard, next)
    yield {
      lines,
      oversized,
      progress: (shard + (total ? Math.min(1, count / total) : 0)) / shards,
    }
  }
}

/** Takes the documents out of a page. If the host has put each on its own line, they need no parsing. */
function split(json: string): [lines: string[], rest: Omit<RecordPage, 'documents'>] {
  if (!json.includes('\n')) {
    const page = JSON.parse(json) as RecordPage
    return [page.documents.map((document) => JSON.stringify(document)), page]
  }
  const end = json.lastIndexOf('],"oversized":')
  const lines = json.slice('{"documents":['.length, end).split(',\n')
  return [lines, JSON.parse(`{${json.slice(end + 2)}`) as RecordPage]
}
