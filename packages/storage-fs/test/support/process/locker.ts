// A process that takes the lock of a directory and keeps it until it is killed or its input ends. With
// `without` it has no way to lock with the kernel, as in an image without a distribution in it.
import { constants, openSync, writeSync } from 'node:fs'
import { isQuorateError } from '@quorate/core'
import { lockWithKernel } from '../../../src/lock/kernel-lock.ts'
import { lockFile } from '../../../src/lock/lock.ts'

const [directory = '', kernel = ''] = process.argv.slice(2)
const say = (line: string): void => void writeSync(1, `${line}\n`)

const system = {
  platform: process.platform,
  isLocal: (): boolean => true,
  lockWithKernel:
    kernel === 'without'
      ? (path: string) => ({
          fd: openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600),
          isLocked: false,
        })
      : lockWithKernel,
}

lockFile(`${directory}/LOCK`, system).then(
  (unlock) => {
    say(unlock === undefined ? 'taken' : 'locked')
    if (unlock === undefined) return
    process.stdin.resume()
    process.stdin.once('end', () => {
      unlock()
      say('released')
    })
  },
  (error: unknown) => say(isQuorateError(error) ? error.code : String(error)),
)
