// The files of a blob store on the simulator's model of power loss.
import type { CrashFs } from '@quorate/sim'
import type { Files } from '../../src/blocks/files.ts'
import { except } from '../../src/blocks/files.ts'

/** `before` is awaited ahead of every system call; it never resolves in a process that has crashed. */
export function crashFiles(fs: CrashFs, before: (step: string) => Promise<void>): Files {
  const step = <T>(name: string, call: () => T): Promise<T> => before(name).then(call)
  const remove = (path: string): Promise<void> =>
    except(
      step('remove', () => fs.unlink(path)),
      'ENOENT',
    )
  return {
    read: (path, offset, length) =>
      step('read', () => {
        const file = fs.open(path, 'r')
        const bytes = new Uint8Array(Math.min(length, file.size()))
        const count = file.read(bytes, offset)
        file.close()
        return bytes.subarray(0, count)
      }),
    async write(path, chunks) {
      await remove(path)
      const file = fs.open(path, 'wx+')
      for await (const chunk of chunks) await step('write', () => file.writev([chunk], file.size()))
      await step('sync', () => file.sync())
      file.close()
    },
    remove,
    rename: (from, to) => step('rename', () => fs.rename(from, to)),
    mkdir: (path) => step('mkdir', () => fs.mkdir(path)),
    list: (path) => step('list', () => fs.readdir(path)),
    syncDirectory: (path) => step(`syncDirectory ${path}`, () => fs.syncDir(path)),
    freeBytes: async () => fs.freeBytes,
  }
}
