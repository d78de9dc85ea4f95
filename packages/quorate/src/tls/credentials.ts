// The certificates and secrets of a host or a client: read from files, and checked for what is missing.
import { readFile } from 'node:fs/promises'
import { QuorateError } from '@quorate/core'
import { decodeFile } from '../text/decoder.ts'

/** The minimum of the transport, which does not know the file that a secret came from. */
const SECRET_BYTES_MIN = 16

/** Where certificates are. */
export interface CertificateFiles {
  /** This side's certificate, as PEM. */
  readonly tlsCert?: string | undefined
  /** Its private key. */
  readonly tlsKey?: string | undefined
  /** The certificates of the authorities that the other side's has to come from. */
  readonly tlsCa?: string | undefined
}

/** Where the credentials of a host are. */
export interface CredentialFiles extends CertificateFiles {
  /** A secret of all hosts on each line, the preferred one first. */
  readonly secretFile?: string | undefined
}

/** Certificates as PEM. */
export interface Certificates {
  readonly cert: string
  readonly key: string
  readonly ca: string
}

/** What a host proves itself with. */
export interface Credentials {
  readonly tls: Certificates | undefined
  readonly secret: readonly string[] | undefined
  /** The certificate of the end-user port. */
  readonly endUsersTls?: Omit<Certificates, 'ca'> | undefined
}

/**
 * Reads the credentials of a host.
 *
 * @throws QuorateError `INVALID_OPTIONS` where a file is missing or empty, or a secret is too short
 */
export async function readCredentials(files: CredentialFiles): Promise<Credentials> {
  const { cert, key, ca } = await readCertificates(files)
  const secret = await readCredential('secret-file', files.secretFile)
  const given = { 'tls-cert': cert, 'tls-key': key, 'tls-ca': ca }
  const missing = Object.entries(given).flatMap(([name, text]) => (text === undefined ? name : []))
  if (missing.length === 1 || missing.length === 2) {
    throw invalid(
      `a host needs tls-cert, tls-key and tls-ca together: set ${missing.join(' and ')}`,
    )
  }
  const lines = secret
    ?.split(/\r?\n/)
    .map((line) => line.trim())
    .filter((line) => line !== '')
  // In UTF-16, half of the line ending remains as a line of its own.
  if (lines?.some((line) => Buffer.byteLength(line) < SECRET_BYTES_MIN)) {
    throw invalid(
      `secret-file: each line of ${files.secretFile} needs at least ${SECRET_BYTES_MIN} bytes: draw 32 at random, and save the file as UTF-8`,
    )
  }
  return {
    tls: cert && key && ca ? { cert, key, ca } : undefined,
    secret: lines,
  }
}

/**
 * Reads the certificates of a client, which may have none of its own.
 *
 * @throws QuorateError `INVALID_OPTIONS` where a file is missing or empty
 */
export async function readCertificates(files: CertificateFiles): Promise<Partial<Certificates>> {
  const [cert, key, ca] = await Promise.all([
    readCredential('tls-cert', files.tlsCert),
    readCredential('tls-key', files.tlsKey),
    readCredential('tls-ca', files.tlsCa),
  ])
  if ((cert === undefined) !== (key === undefined)) {
    throw invalid(
      `tls-cert and tls-key belong together: set tls-${cert === undefined ? 'cert' : 'key'}`,
    )
  }
  return { ...(cert && key ? { cert, key } : {}), ...(ca ? { ca } : {}) }
}

/**
 * The text of the file that a setting names; `undefined` where it names none.
 *
 * @throws QuorateError `INVALID_OPTIONS` where the file is missing or empty
 */
export async function readCredential(
  name: string,
  path: string | undefined,
): Promise<string | undefined> {
  if (path === undefined) return undefined
  if (path === '') throw invalid(`${name}: the path is empty: name a file, or set its variable`)
  const bytes = await readFile(path).catch((cause: NodeJS.ErrnoException) => {
    throw new QuorateError('INVALID_OPTIONS', `${name}: ${path} cannot be read: ${cause.code}`, {
      cause,
    })
  })
  // A secret may be binary, and hosts of all releases must derive the same string from it.
  const text =
    name === 'secret-file'
      ? bytes.toString()
      : decodeFile(bytes, (problem) =>
          invalid(`${name}: ${path} ${problem}: save it as PEM in UTF-8`),
        )
  if (text.trim() === '') throw invalid(`${name}: ${path} is empty`)
  return text
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message)
}
