// Relative links in Markdown files must lead to a file and heading that exist.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { documents } from '../docs/readme-code.mjs'

const root = fileURLToPath(new URL('../../', import.meta.url))

function prose(path: string): string {
  return readFileSync(join(root, path), 'utf8').replaceAll(/^```.*?^```/gms, '')
}

function anchors(path: string): string[] {
  return [...prose(path).matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

function resolves(from: string, link: string): boolean {
  const [path = '', anchor] = link.split('#')
  const target = path === '' ? from : join(dirname(from), path)
  return (
    existsSync(join(root, target)) && (anchor === undefined || anchors(target).includes(anchor))
  )
}

it('every relative link in the documentation resolves', () => {
  const links = documents().flatMap((file) =>
    [...prose(file).matchAll(/\]\(([^):\s]+)\)/g)].map(([, link = '']) => ({ file, link })),
  )
  expect(links.length).toBeGreaterThan(100)
  expect(links.filter(({ file, link }) => !resolves(file, link))).toEqual([])
})
