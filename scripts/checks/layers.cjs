// The layers inside the larger packages, as rules for dependency-cruiser. A folder or file imports only from rows
// below its own, so folders cannot form a cycle.

/**
 * The rows of each package's `src`, top first. `*.ts` stands for the files of `src` that no other row names. `a+b` is one
 * layer: code in `stored-formats` belongs to the folder whose old format it handles.
 */
const layers = {
  runtime: [
    'index.ts internal.ts',
    'offline replicate',
    'host',
    'program+stored-formats',
    'disk',
    'replica json',
    'space members',
    'history',
    'lanes',
    'snapshot health',
    'bootstrap',
    'rpc',
    'api metrics switchable',
    'time',
  ],
  'storage-fs': [
    '*.ts',
    'repair scrub',
    'log',
    'recovery snapshots',
    'allocation lock',
    'format pipe groups metrics',
    'files',
  ],
  cluster: [
    'index.ts internal.ts testing.ts',
    'compose store',
    'operate',
    'backup rebalance recovery',
    'reconcile',
    'sets identity',
    'hosts plan time',
    'map routing',
    'api rpc streams',
    'protocol',
    'stored-formats',
    '*.ts',
  ],
  kv: [
    'index.ts internal.ts',
    'server traced-store.ts',
    'create-kv.ts recover-kv.ts',
    'client embedded engine recovery',
    'placement',
    'locks compare',
    'operations replica',
    'access backup transactions',
    'routing',
    'watch',
    'protocol',
    'kv-view.ts',
    'kv-transaction.ts',
    'kv-store.ts kv-locks.ts',
    'users disk+stored-formats kv.ts',
    'machine time',
    '*.ts',
  ],
  log: [
    'index.ts internal.ts',
    'host recovery',
    'backup',
    'placement+stored-formats client',
    'replica',
    'disk',
    'wire',
    '*.ts',
  ],
  quorate: [
    'cli.ts index.ts browser.ts',
    'kv.ts',
    'cli/command-groups.ts',
    'cli/data cli/cluster cli/host cli/topics cli/blobs cli/users cli/tools cli/top',
    'cli/stores',
    'cli/options dev/chaos dev/demo import/load',
    'dev/supervisor dev/transactions import/files',
    'config recovery',
    'host output',
    'server/console',
    'server/http',
    'server/monitor server/auth',
    'server/topics server/stores membership json',
    'client',
    'tls net process state stored-formats server/permissions',
    'text',
  ],
}

/**
 * @param {string} name
 * @param {readonly string[]} rows
 */
function rulesOf(name, rows) {
  const src = `^packages/${name}/src/`
  const members = rows.flatMap((row, depth) => row.split(' ').map((path) => ({ path, depth })))
  const named = members.flatMap(({ path }) => path.split('+')).filter((path) => path !== '*.ts')
  /** Matches a file or folder, except for the files in it that another layer names. */
  const own = (/** @type {string} */ path) => {
    const claimed = named.filter((other) => other.startsWith(`${path}/`))
    return `${claimed.map((other) => `(?!${other})`).join('')}${path}`
  }
  const pattern = (/** @type {{ path: string }} */ { path }) =>
    path === '*.ts'
      ? `${src}(?!(${named.join('|')})$)[^/]+$`
      : `${src}(${path.split('+').map(own).join('|')})(/|$)`
  return [
    ...members.map((member) => ({
      name: `layers-of-${name}`,
      comment: 'Import only from lower rows of scripts/checks/layers.cjs.',
      severity: 'error',
      from: { path: pattern(member) },
      to: {
        path: src,
        pathNot: members
          .filter((other) => other === member || other.depth > member.depth)
          .map(pattern),
      },
    })),
    {
      name: `no-layer-in-${name}`,
      comment: 'Add the new folder to scripts/checks/layers.cjs.',
      severity: 'error',
      from: { path: src, pathNot: members.map(pattern) },
      to: {},
    },
  ]
}

exports.layerRules = Object.entries(layers).flatMap(([name, rows]) => rulesOf(name, rows))
