// Orders the API reference by reader: the application API, then extension points, then internals.
// Internals are marked here because an `@internal` tag in the source would remove their pages.
import { ReflectionGroup, ReflectionKind, RendererEvent } from 'typedoc'

/** @typedef {import('typedoc').DeclarationReflection} Declaration */
/** @typedef {import('typedoc').ContainerReflection} Container */

/** The sections of the index. Packages that are not listed follow as integrations. */
const packageSections = {
  'Application API': ['quorate', 'kv', 'log', 'blobs'],
  'Parts of a store': [
    'raft',
    'paxos',
    'ring',
    'storage-fs',
    'storage-sqlite',
    'storage-memory',
    'transport-ws',
    'transport-memory',
  ],
  'Extension points': ['runtime', 'cluster', 'storage-adapter', 'core'],
  Testing: ['conformance', 'sim', 'linearizability'],
}

/** Source files whose exports exist for other Quorate packages, tools or tests. */
const internalFiles = [
  /^blobs\/src\/blocks\//,
  /^cluster\/src\/identity\/offline\./,
  /^core\/src\/(active-calls|byte-pool|call-table|fair-queue|memory-limits|options|response-budget|shared|sleep|system-code)\./,
  /^kv\/src\/(machine|recovery)\//,
  /^kv\/src\/embedded\/service-access\./,
  /^log\/src\/recovery\//,
  /^(raft|paxos)\/src\/wire\//,
  /^runtime\/src\/(api\/guard|host\/leave-guards|host\/record-storage)\./,
]

/** Types in those files that applications use in options and results. */
const publicNames = new Set(['HistoryLimits', 'RangeJson', 'ShardInfo'])

/** @param {import('typedoc').Application} app */
export function load(app) {
  app.renderer.on(RendererEvent.BEGIN, ({ project }) => {
    groupPackages(project)
    for (const child of project.children ?? []) groupExports(child)
  })
}

/** @param {Container} project */
function groupPackages(project) {
  const packages = project.children ?? []
  const listed = Object.entries(packageSections).map(([title, names]) =>
    group(
      project,
      title,
      names.flatMap((name) => packages.filter((one) => unscoped(one.name) === name)),
    ),
  )
  const others = packages.filter((one) => !listed.some(({ children }) => children.includes(one)))
  project.groups = [...listed, group(project, 'Integrations', others)]
}

/** @param {Declaration} owner a package, or one of its entry points */
function groupExports(owner) {
  const children = owner.children ?? []
  if (children.some((child) => child.kindOf(ReflectionKind.Module))) {
    for (const child of children) groupExports(child)
    return
  }
  for (const child of children.filter(isInternal))
    for (const part of [child, ...(child.signatures ?? [])])
      part.comment?.modifierTags.add('@internal')
  owner.groups = ['Start here', 'Functions and values', 'Types', 'Internals']
    .map((title) =>
      group(
        owner,
        title,
        children.filter((child) => sectionOf(child) === title),
      ),
    )
    .filter((section) => section.children.length > 0)
}

/** @param {Declaration} declaration */
function sectionOf(declaration) {
  if (isInternal(declaration)) return 'Internals'
  if (declaration.signatures?.some(({ comment }) => comment?.getTag('@example') !== undefined))
    return 'Start here'
  return declaration.kindOf([ReflectionKind.Function, ReflectionKind.Variable])
    ? 'Functions and values'
    : 'Types'
}

/** @param {Declaration} declaration */
function isInternal(declaration) {
  const id = declaration.project.getSymbolIdFromReflection(declaration)
  if (id === undefined || publicNames.has(declaration.name)) return false
  return internalFiles.some((pattern) =>
    pattern.test(`${unscoped(id.packageName)}/${id.packagePath}`),
  )
}

/**
 * @param {Container} owner
 * @param {string} title
 * @param {Declaration[]} children
 */
function group(owner, title, children) {
  const section = new ReflectionGroup(title, owner)
  section.children = children
  return section
}

/** @param {string} name */
function unscoped(name) {
  return name.replace('@quorate/', '')
}
