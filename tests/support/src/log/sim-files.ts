// The files of a log on the simulator's file system, with a wait before each step at which the host may crash.
import { dirname } from 'node:path'
import { QuorateError } from '../../../../packages/core/src/index.ts'
import type { DiskStep, MachineFiles } from '../../../../packages/sim/src/index.ts'
import type { Files } from '../../../../packages/log/src/disk/files.ts'

export function simFiles({ fs, pace }: MachineFiles): Files {
  const step = async <T>(kind: DiskStep, job: () => T): Promise<T> => {
    await pace(kind)
    return job()
  }
  const exists = (path: string): boolean =>
    path === '/' ||
    (exists(dirname(path)) && fs.readdir(dirname(path)).includes(path.split('/').at(-1) as string))
  const withFile = <T>(path: string, use: (file: ReturnType<typeof fs.open>) => T): Promise<T> =>
    step('read', () => {
      const file = fs.open(path, 'r')
      const result = use(file)
      file.close()
      return result
    })
  const files: Files = {
    open: (path, size) =>
      step('name', () => {
        const file = fs.open(path, exists(path) ? 'r+' : 'wx+')
        file.truncate(size)
        return {
          write: (bytes, position) =>
            step('write', () => {
              if (fs.freeBytes < bytes.length)
                throw new QuorateError('NO_SPACE', 'the disk is full')
              file.writev([bytes], position)
            }),
          sync: () => step('sync', () => file.sync()),
          close: () => step('name', () => file.close()),
        }
      }),
    read: (path, position, length) =>
      withFile(path, (file) => {
        const buffer = new Uint8Array(length)
        return buffer.subarray(0, file.read(buffer, position))
      }),
    size: (path) => withFile(path, (file) => file.size()),
    rename: (from, to) => step('name', () => fs.rename(from, to)),
    remove: (path) => step('name', () => (exists(path) ? fs.unlink(path) : undefined)),
    list: (directory) => step('read', () => fs.readdir(directory)),
    async makeDirectory(directory) {
      if (directory === '/') return
      await files.makeDirectory(dirname(directory))
      if (!exists(directory)) fs.mkdir(directory)
      await files.syncDirectory(dirname(directory))
    },
    syncDirectory: (directory) => step('sync', () => fs.syncDir(directory)),
  }
  return files
}
