// blob: uploads, downloads, lists and deletes files from a shell.
import { open } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import type { BlobInfo } from '@quorate/blobs'
import { systemCode } from '@quorate/core'
import {
  counted,
  jsonLine,
  printResult,
  shownText,
  table,
  terminalText,
  writeLine,
} from '../../output/report.ts'
import { confirmReplacing, withOverwrite } from '../../output/confirm.ts'
import { writeWhole } from '../../output/whole-file.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, withClient } from '../options/options.ts'
import { contentOf, documentOf, requestBlobs } from './blob-request.ts'

/** Longer than a host retries one block, so that its error arrives. */
const TIMEOUT_MS = 60_000

interface WriteOptions extends ClientOptions {
  readonly ifVersion?: number
  readonly type?: string
}

export function addBlob(program: Command): void {
  const blob = program
    .command('blob')
    .description('store and read files of any size; hosts need --blobs')
    .addHelpText('after', '\n--timeout limits the time without progress, not the whole transfer.')
  const add = (name: string, description: string): Command =>
    withClient(blob.command(name).description(description), TIMEOUT_MS)
  add('put', 'create or replace a blob')
    .argument('<name>')
    .argument('<file>', 'the file to upload; "-": standard input')
    .option('--type <type>', 'the media type, such as image/png', mediaType)
    .addOption(ifVersionOption())
    .action(put)
  withOverwrite(add('get', 'download a blob; exit code 3 if there is none'))
    .argument('<name>')
    .argument('[file]', 'the file to write; "-": standard output', '-')
    .action(get)
  add('stat', 'describe a blob; exit code 3 if there is none').argument('<name>').action(stat)
  add('list', 'print the name, size and modification time of each blob')
    .argument('[prefix]', 'only names with this prefix', '')
    .action(list)
  add('delete', 'delete a blob; exit code 3 if there was none')
    .argument('<name>')
    .addOption(ifVersionOption())
    .action(remove)
  add(
    'resume-gc',
    'accept restored or recovered metadata, and delete the blocks that it does not refer to',
  ).action(resume)
}

async function put(name: string, file: string, options: WriteOptions): Promise<void> {
  const path = pathOf(name)
  const { type } = options
  const headers = { ...conditionOf(options), ...(type !== undefined && { 'content-type': type }) }
  const unreadable = (error: unknown): never => {
    throw new CommandEnd('usage', `${file} cannot be read: ${systemCode(error)}`)
  }
  const input: Readable =
    file === '-' ? process.stdin : (await open(file).catch(unreadable)).createReadStream()
  async function* body(): AsyncGenerator<Uint8Array> {
    try {
      yield* input
    } catch (error) {
      unreadable(error)
    }
  }
  try {
    const info = await documentOf<BlobInfo>(
      await requestBlobs(options, { method: 'PUT', path, headers, body: body() }),
    )
    printResult(options, info, () => `version ${info.version}, ${counted(info.sizeBytes, 'byte')}`)
  } finally {
    input.destroy()
  }
}

async function get(name: string, file: string, options: ClientOptions): Promise<void> {
  await confirmReplacing(options, file)
  return writeWhole(file, async function* (signal) {
    const chunks = contentOf(
      await requestBlobs(options, { method: 'GET', path: pathOf(name), signal }),
    )
    if (file !== '-' || !process.stdout.isTTY) return yield* chunks
    // A terminal would interpret some bytes as commands.
    const decoder = new StringDecoder()
    for await (const chunk of chunks) yield terminalText(decoder.write(chunk))
    yield decoder.end()
  })
}

async function stat(name: string, options: ClientOptions): Promise<void> {
  const info = await documentOf<BlobInfo>(
    await requestBlobs(options, { method: 'GET', path: `${pathOf(name)}?stat=true` }),
  )
  printResult(options, info, () =>
    table([
      ['name', shownText(info.name)],
      ['version', String(info.version)],
      ['size', counted(info.sizeBytes, 'byte')],
      ['type', shownText(info.type ?? '')],
      ['modified', new Date(info.modifiedMs).toISOString()],
      ['sha256', info.sha256],
    ]),
  )
}

async function list(prefix: string, options: ClientOptions): Promise<void> {
  for (let start: string | undefined = ''; start !== undefined;) {
    const path: string = `/v1/blobs?${new URLSearchParams({ prefix, start }).toString()}`
    const page = await documentOf<{ blobs: BlobInfo[]; next?: string }>(
      await requestBlobs(options, { method: 'GET', path }),
    )
    for (const info of page.blobs) {
      const columns = [
        shownText(info.name),
        String(info.sizeBytes),
        new Date(info.modifiedMs).toISOString(),
      ]
      await writeLine(options.json === true ? jsonLine(info) : { columns })
    }
    start = page.next
  }
}

async function remove(name: string, options: WriteOptions): Promise<void> {
  const request = { method: 'DELETE', path: pathOf(name), headers: conditionOf(options) } as const
  const { existed } = await documentOf<{ existed: boolean }>(await requestBlobs(options, request))
  printResult(options, { name, existed }, () => (existed ? 'deleted' : ''))
  if (!existed) throw new CommandEnd('notFound')
}

async function resume(options: ClientOptions): Promise<void> {
  const response = await requestBlobs(options, { method: 'POST', path: '/v1/blob-gc/resume' })
  response.resume()
  printResult(options, { resumed: true }, () => 'garbage collection resumed')
}

function pathOf(name: string): string {
  if (name === '') throw new CommandEnd('usage', 'the name of a blob must not be empty')
  return `/v1/blobs/${encodeURIComponent(name)}`
}

function ifVersionOption(): Option {
  return new Option(
    '--if-version <version>',
    'only if the blob has this version; 0: only if it does not exist',
  ).argParser(integer(0, Number.MAX_SAFE_INTEGER))
}

function conditionOf({ ifVersion }: WriteOptions): Record<string, string> {
  if (ifVersion === undefined) return {}
  return ifVersion === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${ifVersion}"` }
}

function mediaType(text: string): string {
  if (/^[ -~]+$/.test(text)) return text
  throw new InvalidArgumentError('It must be printable ASCII, such as image/png.')
}
