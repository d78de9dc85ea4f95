// The certificates and secrets that a host uses now. Every port subscribes here, so that a renewal reaches all of them.
import type { Logger } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { decodeFile } from '../text/decoder.ts'
import type { Certificates, CredentialFiles, Credentials } from '../tls/credentials.ts'
import { readCredential, readCredentials } from '../tls/credentials.ts'
import type { HostName } from '../tls/host-certificate.ts'
import { checkReplacement } from '../tls/host-certificate.ts'
import { checkKeyPair } from '../tls/key-pair.ts'
import { invalid } from './checks.ts'
import type { StoreCertificates } from './options.ts'
import type { StartOptions } from './start-options.ts'
import { PROGRAM_WORDING } from './wording.ts'

const RELOAD_MS = 10_000

/** The options of `openStore` that name the same files as these settings of `serve`. */
const FILE_OPTIONS: Readonly<Record<string, string>> = {
  'tls-cert': 'tls.certFile',
  'tls-key': 'tls.keyFile',
  'tls-ca': 'tls.caFile',
  'secret-file': 'secretFile',
}

type OwningHost = HostName & { readonly logger: Logger }

/**
 * Reads the credentials that a host starts with.
 *
 * @throws QuorateError `INVALID_OPTIONS` if a file is missing or empty
 */
export async function loadCredentials(options: StartOptions): Promise<LiveCredentials> {
  const { tls } = options
  const given = tls?.cert === undefined ? undefined : pemOf(tls)
  const read = await readFiles(options)
  return new LiveCredentials(options, { ...read, tls: read.tls ?? given })
}

/** Credentials that can be replaced while their host runs. */
export class LiveCredentials {
  current: Credentials
  readonly #options: StartOptions
  readonly #listeners: ((next: Credentials) => void)[] = []
  /** Reloads run in turn, so that a slow read cannot bring back older files. */
  #queue: Promise<void> = Promise.resolve()
  #lastLogged = ''

  constructor(options: StartOptions, first: Credentials) {
    this.#options = options
    this.current = first
  }

  /** Listeners run in the order of subscription. A listener that throws refuses the change. */
  onChange(listener: (next: Credentials) => void): void {
    this.#listeners.push(listener)
  }

  /** Reloads the files periodically, until the result is closed. */
  follow(host: OwningHost): { close(): Promise<void> } {
    const paths = [...Object.values(filesOf(this.#options)), this.#options.endUsers?.tls?.certFile]
    const hasFiles = paths.some((path) => path !== undefined)
    // `reload` logs its errors.
    const poll = (): void => void this.reload(host).catch(() => {})
    const timer = hasFiles ? setInterval(poll, RELOAD_MS).unref() : undefined
    return {
      close: () => {
        clearInterval(timer)
        return this.#queue
      },
    }
  }

  /**
   * Reads the files now, and applies `given` to a host that was started with PEM data.
   *
   * @throws QuorateError `INVALID_OPTIONS` if they cannot be used; the previous credentials stay
   */
  async reload(host: OwningHost, given?: StoreCertificates): Promise<void> {
    if (given !== undefined && this.#options.tls?.cert === undefined)
      throw invalid(
        'reload takes tls only if the store was opened with tls: { ca, cert, key }; with files, overwrite them and call reload()',
      )
    const pem = given && pemOf(given)
    const reloading = this.#queue.then(() => this.#replace(host, pem))
    this.#queue = reloading.catch((error: Error) => {
      // Every poll finds the same fault until an operator has corrected the file.
      if (error.message !== this.#lastLogged)
        host.logger.error({ error }, 'the previous credentials stay in use')
      this.#lastLogged = error.message
    })
    await reloading
  }

  async #replace(host: OwningHost, given: Certificates | undefined): Promise<void> {
    const { current } = this
    const read = await readFiles(this.#options)
    const next = { ...read, tls: read.tls ?? given ?? current.tls }
    if (JSON.stringify(next) === JSON.stringify(current)) return
    if (current.tls && next.tls) checkReplacement(current.tls, next.tls, host)
    for (const listener of this.#listeners) listener(next)
    this.current = next
    this.#lastLogged = ''
    host.logger.info({}, 'certificates or secrets were replaced')
  }
}

function filesOf({ tls, secretFile }: StartOptions): CredentialFiles {
  return { secretFile, tlsCert: tls?.certFile, tlsKey: tls?.keyFile, tlsCa: tls?.caFile }
}

async function readFiles(options: StartOptions): Promise<Credentials> {
  const { wording = PROGRAM_WORDING } = options
  const read = await readCredentials(filesOf(options)).catch((error: Error) => {
    if (wording !== PROGRAM_WORDING) throw error
    const message = error.message.replace(/^[a-z-]+(?=:)/, (name) => FILE_OPTIONS[name] ?? name)
    throw new QuorateError('INVALID_OPTIONS', message, { cause: error.cause })
  })
  return { ...read, endUsersTls: await readEndUsersTls(options) }
}

async function readEndUsersTls({ endUsers }: StartOptions): Promise<Credentials['endUsersTls']> {
  const tls = endUsers?.tls
  if (tls === undefined) return undefined
  const read = async (part: 'cert' | 'key'): Promise<string> =>
    (await readCredential(`the ${part} of the end-user port`, tls[`${part}File`])) ??
    (tls[part] instanceof Uint8Array
      ? pemText(`endUsers.tls.${part}`, tls[part])
      : String(tls[part]))
  const pair = { cert: await read('cert'), key: await read('key') }
  checkKeyPair(pair, 'the certificate of the end-user port')
  return pair
}

function pemText(option: string, bytes: Uint8Array): string {
  return decodeFile(bytes, (problem) =>
    invalid(`${option} must be PEM data in UTF-8, but ${problem}`),
  )
}

function pemOf({ cert, key, ca }: Partial<Record<keyof Certificates, unknown>>): Certificates {
  const text = (name: string, part: unknown): string => {
    const pem = part instanceof Uint8Array ? pemText(`tls.${name}`, part) : part
    if (typeof pem === 'string' && pem.includes('-----BEGIN ')) return pem
    // The value may be a private key, so the message does not show it.
    throw invalid(
      `tls.${name} must be PEM data, as a string or bytes; for paths, use tls: { caFile, certFile, keyFile }`,
    )
  }
  return { cert: text('cert', cert), key: text('key', key), ca: text('ca', ca) }
}
