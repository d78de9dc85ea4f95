// Bugs of the lock of a data directory: two processes in it destroy each other's data.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/storage-fs/src'
const lock = 'packages/storage-fs/test/lifecycle/lock.test.ts'
const platforms = 'packages/storage-fs/test/lifecycle/platforms.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'storage-lock-unsafe-disk',
    file: `${src}/lock/lock.ts`,
    find: "  if (!isLocal(directory)) throw refusal(directory, 'other machines may see it')\n",
    replace: '',
    breaks: 'A directory that other machines may see is used only with a lock that they see too.',
    killedBy: [{ file: lock, name: 'refuses a file system' }],
  },
  {
    id: 'storage-lock-number-given-twice',
    file: `${src}/lock/socket-lock.ts`,
    find: '    for (const number of numbers)\n      if (await isAnswered(join(short, nameOf(number)))) return undefined\n',
    replace: '',
    breaks: 'A process takes the lock only from one that has ended.',
    killedBy: [{ file: lock, name: 'the lock socket in the data' }],
  },
  {
    id: 'storage-lock-copied-socket',
    file: `${src}/lock/socket-lock.ts`,
    find: '    renameSync(file, join(directory, nameOf(number)))\n',
    replace: '    renameSync(file, `${file}.old`)\n',
    breaks: 'A directory that was closed can be copied.',
    killedBy: [{ file: lock, name: 'can be copied' }],
  },
  {
    id: 'storage-lock-parents-listed',
    file: `${src}/files/directories.ts`,
    find: '    if (!isRefused(error)) throw error\n',
    replace: '    throw error\n',
    breaks: 'A data directory may be below one that only lets pass.',
    killedBy: [{ file: platforms, name: 'only search permission' }],
  },
  {
    id: 'storage-lock-parents-without-sync',
    file: `${src}/files/directories.ts`,
    find: "    if (['EINVAL', 'EROFS'].includes(systemCode(error))) return\n",
    replace: '',
    breaks: 'A data directory may be mounted below a file system that has no sync.',
    killedBy: [{ file: platforms, name: 'does not support sync' }],
  },
  {
    id: 'storage-lock-space-in-transfers',
    file: 'packages/core/src/volume-space.ts',
    find: '  if (frsize !== undefined && frsize > 0) return frsize\n',
    replace: '',
    breaks: 'The room on a disk is counted in its blocks.',
    killedBy: [{ file: 'packages/core/test/volume-space.test.ts', name: 'if Node reports it' }],
  },
  {
    id: 'storage-lock-file-taken-for-socket',
    file: `${src}/lock/socket-listener.ts`,
    find: ' && mayBeSocket(path)',
    replace: '',
    breaks: 'A directory that another user has closed can be opened.',
    killedBy: [{ file: lock, name: 'plain file in place of a lock' }],
  },
  {
    id: 'storage-lock-socket-of-root',
    file: `${src}/lock/socket-lock.ts`,
    find: '0o666',
    replace: '0o600',
    breaks: 'A directory that root used can be opened after a kill.',
    killedBy: [{ file: lock, name: 'accessible to that user' }],
  },
  {
    id: 'storage-lock-file-of-root',
    file: `${src}/lock/kernel-lock.ts`,
    find: '  giveToOwner(fd, path)\n  const status',
    replace: '  const status',
    breaks: 'A directory that root used can be opened by its owner.',
    killedBy: [{ file: lock, name: 'accessible to that user' }],
  },
  {
    id: 'storage-lock-after-recovery',
    file: `${src}/fs-storage.ts`,
    find: '      makeDirectories(fs, this.directory)\n',
    replace: `      makeDirectories(fs, this.directory)
      const early = this.#recover(context)
      early.metaFile.close()
      for (const { file } of early.segments) file.close()
`,
    breaks: 'A second process changes nothing before it has the lock.',
    killedBy: [
      {
        file: 'tests/integration/test/simulation/hosts/files.test.ts',
        name: 'raft on files survives what is hardest',
        env: { SIM_SEEDS: '3', SIM_MINIMISE: '0' },
      },
    ],
  },
  {
    id: 'storage-lock-root-keeps-files',
    file: `${src}/node-fs.ts`,
    find: '  if ((flags & O_CREAT) !== 0) giveToOwner(fd, path)\n',
    replace: '',
    breaks: 'A store that root repaired can be opened by the user of its host.',
    killedBy: [
      { file: 'packages/storage-fs/test/lifecycle/platforms.test.ts', name: 'a repair by root' },
    ],
  },
  {
    id: 'storage-lock-socket-not-asked',
    file: `${src}/lock/lock.ts`,
    find: 'mayAsk && (await isSocketLocked(directory)) ? undefined : withoutSocket',
    replace: 'mayAsk && withoutSocket',
    breaks: 'A process that can make no socket sees the sockets of others.',
    killedBy: [{ file: lock, name: 'on a full disk' }],
  },
  {
    id: 'storage-lock-claims-a-socket',
    file: `${src}/lock/lock.ts`,
    find: '!held.includes(withoutSocket)',
    replace: 'true',
    breaks: 'A lock of the kernel alone keeps out processes that cannot see it.',
    killedBy: [{ file: lock, name: 'a later process' }],
  },
  {
    id: 'storage-lock-sockets-required',
    file: `${src}/lock/named-lock.ts`,
    find: 'FORBIDDEN.includes(systemCode(error))',
    replace: 'false',
    breaks: 'A process that may make no sockets starts with the lock of the kernel.',
    killedBy: [{ file: lock, name: 'forbids sockets' }],
  },
  {
    id: 'storage-lock-error-of-busybox',
    file: `${src}/lock/kernel-lock.ts`,
    find: '    if (status === 1 && /^flock: /m.test(stderr)) return undefined\n',
    replace: '',
    breaks: 'Only a lock that another process has refuses a start.',
    killedBy: [{ file: lock, name: 'the flock of busybox' }],
  },
  {
    id: 'storage-lock-next-program-asked',
    file: `${src}/lock/kernel-lock.ts`,
    find: '!NOT_RUN.includes(status)',
    replace: 'status < 2',
    breaks: 'The first program that runs tells whether a file is locked.',
    killedBy: [{ file: lock, name: 'the flock of util-linux' }],
  },
  {
    id: 'storage-lock-removed-socket-fails',
    file: `${src}/lock/socket-lock.ts`,
    find: "    if (systemCode(error) === 'ENOENT') return false\n",
    replace: '',
    breaks: 'A process that loses the race for a directory learns that another one has it.',
    killedBy: [{ file: lock, name: 'is refused without an error if the lock' }],
  },
]
