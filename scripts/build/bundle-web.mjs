// Builds the pages of the package `quorate`: the console of every host, and the lab that the demo serves.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { prepareSite } from '../../apps/lab/site.mjs'
import { root } from '../setup.mjs'

/**
 * @param {string} outdir
 * @param {Record<string, string>} parts the sources of the workspace's packages, which npm does not link
 */
export async function bundleWeb(outdir, parts) {
  const web = join(root, 'packages', 'quorate', 'web')
  const { page, endings } = prepareSite(join(outdir, 'lab'), '<a href="../">Console</a> ')
  const entryPoints = { dashboard: join(web, 'main.tsx'), style: join(web, 'style.css') }
  const results = await Promise.all(
    [{ ...page, entryPoints, outdir, splitting: false }, page, endings].map((options) =>
      build({ ...options, alias: { ...options.alias, ...parts }, metafile: true }),
    ),
  )
  for (const file of ['index.html', 'openapi.json']) cpSync(join(web, file), join(outdir, file))
  const inputs = results.flatMap(({ metafile }) => Object.keys(metafile.inputs))
  const libraries = new Set(inputs.flatMap((path) => /^.*node_modules\/[^/]+/.exec(path) ?? []))
  const licences = [...libraries].toSorted().map((folder) => {
    const text = readFileSync(join(page.absWorkingDir ?? root, folder, 'LICENSE'), 'utf8')
    return `${folder.split('/').at(-1)}\n\n${text}`
  })
  writeFileSync(join(outdir, 'NOTICES.txt'), licences.join('\n\n'))
}
