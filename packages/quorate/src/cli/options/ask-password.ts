// Reads passwords from a terminal without showing them, from standard input or from a file: never from an argument,
// which other programs of the machine can see.
import { createReadStream } from 'node:fs'
import { systemCode } from '@quorate/core'
import { printNote, printPrompt } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { PASSWORD_BYTES_MAX } from '../../server/auth/passwords.ts'

/** The file that stands for standard input. */
const STANDARD_INPUT = '-'
/** The longest password and a line ending. */
const FILE_BYTES_MAX = PASSWORD_BYTES_MAX + 2
/** The options whose file sets a password. */
const SETTING_OPTIONS: ReadonlySet<string> = new Set([
  '--new-password-file',
  '--admin-password-file',
])

/**
 * A password.
 *
 * @param file - where it is, without the line end behind it; `-`: standard input. Default: asks in the terminal
 * @param what - what is asked for
 * @throws CommandEnd `usage` where there is none
 */
export async function readPassword(
  file: string | undefined,
  what: string,
  option: string,
): Promise<string> {
  if (file === undefined) return askPassword(what, option)
  const password = (await readText(file, option)).replace(/\r?\n$/, '')
  if (password === '') throw new CommandEnd('usage', `${option}: there is nothing in ${file}`)
  const subject = `${option}: ${file === STANDARD_INPUT ? 'standard input' : file}`
  const requirement = unmetRequirement(password)
  if (requirement !== undefined) {
    const message = `${subject} must ${requirement}, or the password differs from the typed one`
    if (SETTING_OPTIONS.has(option)) throw new CommandEnd('usage', message)
    // An existing password may have been set from this file.
    printNote(`warning: ${message}`)
  } else if (SETTING_OPTIONS.has(option) && password.includes('\n')) {
    // Generators such as base64 wrap long passwords, which then work from the same file.
    printNote(
      `warning: ${subject} has several lines; all are part of the password, so it cannot be typed`,
    )
  }
  return password
}

/** Finds characters that an editor does not show. */
function unmetRequirement(password: string): string | undefined {
  if (/^\uFEFF|\uFFFD/.test(password) || password.includes('\0'))
    return 'be UTF-8 without a byte order mark'
  const [hidden] = /^[\s\p{Cc}\p{Cf}]|[\s\p{Cc}\p{Cf}]$/u.exec(password) ?? []
  const code = hidden?.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')
  return (
    code &&
    `have no white space, empty line or invisible character around the password (found U+${code})`
  )
}

async function readText(file: string, option: string): Promise<string> {
  const input: AsyncIterable<Buffer> =
    file === STANDARD_INPUT ? process.stdin : createReadStream(file)
  let bytes = Buffer.alloc(0)
  try {
    for await (const chunk of input) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length > FILE_BYTES_MAX) break
    }
  } catch (error) {
    throw new CommandEnd('usage', `${option}: ${file} cannot be read: ${systemCode(error)}`)
  }
  if (bytes.length <= FILE_BYTES_MAX) return bytes.toString()
  throw new CommandEnd(
    'usage',
    `${option}: the password is too long: it must have at most ${PASSWORD_BYTES_MAX} bytes`,
  )
}

/** Asks in the terminal; what is typed is not shown. */
function askPassword(what: string, option: string): Promise<string> {
  const { stdin } = process
  if (!stdin.isTTY) {
    const message = `there is no terminal to ask for ${what}: name a file with ${option}, or "-" for standard input`
    return Promise.reject(new CommandEnd('usage', message))
  }
  return new Promise((resolve, reject) => {
    let typed = ''
    const end = (): void => {
      stdin.off('data', onData)
      stdin.setRawMode(false)
      stdin.pause()
      printNote('')
    }
    const onData = (text: string): void => {
      for (const character of text) {
        if (character === '\r' || character === '\n') {
          end()
          resolve(typed)
          return
        }
        if (character === '\u0003' || character === '\u0004') {
          end()
          reject(new CommandEnd('interrupted'))
          return
        }
        typed =
          character === '\u007f' || character === '\b' ? typed.slice(0, -1) : typed + character
      }
    }
    printPrompt(`${what}:`)
    stdin.setEncoding('utf8')
    stdin.setRawMode(true)
    stdin.resume()
    stdin.on('data', onData)
  })
}
