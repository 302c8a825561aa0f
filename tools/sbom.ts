/**
 * What the `sluice` package installs and what it bundles. It needs `npm run build`.
 *
 *   node tools/sbom.ts                   prints a CycloneDX document
 *   node tools/sbom.ts --image           the same for the npm packages of the image
 *   node tools/sbom.ts --audit           runs `npm audit` on the packages of the image, which include all bundled ones
 */
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { temporaryDirectory } from '../src/runtime/node/files/temporary-directory.ts'

interface Package {
  readonly name: string
  readonly version: string
  readonly license?: string
}

interface Locked extends Partial<Package> {
  readonly dependencies?: Record<string, string>
  readonly optionalDependencies?: Record<string, string>
  readonly peerDependencies?: Record<string, string>
  readonly peerDependenciesMeta?: Record<string, { readonly optional?: boolean }>
}

/** By the path of each package. That of the project is empty. */
type Lock = Record<string, Locked>

/** The optional peers that the Dockerfile installs. */
export const IMAGE_PACKAGES = ['@aws-sdk/credential-provider-node']

const ROOT = resolve(import.meta.dirname, '..')
/** The bundlers write them from the modules that they have included. */
const NOTICE_FILES = ['dist/LICENSES.md', 'dist/web/LICENSES.md']
const NOTICE_HEADING = /^## (\S+) - (\d\S*)(?: \((.*)\))?$/gm

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')
const purlOf = ({ name, version }: Package): string => `pkg:npm/${name.replace('@', '%40')}@${version}`

export function bundledPackages(): Package[] {
  const packages = NOTICE_FILES.flatMap((file) => {
    const headings = [...read(file).matchAll(NOTICE_HEADING)]
    if (headings.length === 0) throw new Error(`${file} lists no packages`)
    return headings.map(([, name, version, license]) => ({ name, version, license }))
  })
  return [...new Map(packages.map((one) => [purlOf(one), one])).values()]
}

/** The lock file's entry that `name` resolves to from the package at `path`, as Node.js would search for it. */
function resolveLocked(lock: Lock, path: string, name: string): string | undefined {
  const candidate = `${path && `${path}/`}node_modules/${name}`
  if (candidate in lock) return candidate
  const parent = path.slice(0, Math.max(0, path.lastIndexOf('/node_modules/')))
  return path === '' ? undefined : resolveLocked(lock, parent, name)
}

function packageAt(lock: Lock, path: string): Package {
  return { name: path.split('node_modules/').at(-1), ...lock[path] } as Package
}

/** The entries that an installation of the package at `path` adds. npm installs a peer unless it is optional. */
function dependenciesAt(lock: Lock, path: string, withOptional = true): string[] {
  const { dependencies, optionalDependencies, peerDependencies = {}, peerDependenciesMeta } = lock[path]
  const peers = Object.keys(peerDependencies).filter((name) => !peerDependenciesMeta?.[name]?.optional)
  const names = [...Object.keys({ ...dependencies, ...(withOptional && optionalDependencies) }), ...peers]
  return names.flatMap((name) => resolveLocked(lock, path, name) ?? [])
}

function reachedFrom(lock: Lock, paths: readonly string[], withOptional: boolean): Set<string> {
  const reached = new Set(paths)
  for (const path of reached) for (const next of dependenciesAt(lock, path, withOptional)) reached.add(next)
  return reached
}

function componentOf(one: Package, scope: 'required' | 'optional', isBundled: boolean) {
  const { name, version, license } = one
  return {
    type: 'library',
    'bom-ref': purlOf(one),
    name,
    version,
    purl: purlOf(one),
    scope,
    // Scanners recognize a single licence only as an id.
    ...(license && {
      licenses: [/\s/.test(license) ? { expression: license } : { license: { id: license } }],
    }),
    ...(isBundled && { properties: [{ name: 'cdx:npm:package:bundled', value: 'true' }] }),
  }
}

/** The installed versions are those of the lock file, as in the image. An installation of a tarball may resolve newer ones. */
export function sbom(target: 'package' | 'image' = 'package') {
  const { packages: lock }: { packages: Lock } = JSON.parse(read('package-lock.json'))
  const added = target === 'image' ? IMAGE_PACKAGES.map((name) => `node_modules/${name}`) : []
  const required = reachedFrom(lock, [...dependenciesAt(lock, '', false), ...added], false)
  const direct = [...dependenciesAt(lock, ''), ...added]
  const installed = reachedFrom(lock, direct, true)
  const bundled = bundledPackages()
  const components = new Map(
    [
      ...[...installed].map((path) =>
        componentOf(packageAt(lock, path), required.has(path) ? 'required' : 'optional', false),
      ),
      ...bundled.map((one) => componentOf(one, 'required', true)),
    ].map((component) => [component.purl, component]),
  )

  // A bundle has only the dependencies that its code imports.
  const purlAt = (path: string): string => purlOf(packageAt(lock, path))
  const graph = new Map([...components.keys()].sort().map((purl) => [purl, new Set<string>()]))
  for (const path of Object.keys(lock).filter(Boolean))
    for (const next of dependenciesAt(lock, path).map(purlAt))
      if (graph.has(next)) graph.get(purlAt(path))?.add(next)
  const indirect = new Set([...graph.values()].flatMap((dependencies) => [...dependencies]))
  const own = [...direct.map(purlAt), ...bundled.map(purlOf).filter((purl) => !indirect.has(purl))]

  const root = componentOf(JSON.parse(read('package.json')), 'required', false)
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    serialNumber: `urn:uuid:${randomUUID()}`,
    version: 1,
    metadata: {
      timestamp: new Date().toISOString(),
      component: { ...root, type: target === 'image' ? 'container' : 'application' },
    },
    components: [...graph.keys()].map((purl) => components.get(purl)),
    dependencies: [[root.purl, new Set(own)] as const, ...graph].map(([ref, purls]) => ({
      ref,
      dependsOn: [...purls].sort(),
    })),
  }
}

/** npm audits a lock file, so this writes one that has exactly the shipped versions. Returns npm's exit code. */
function auditImage(): number {
  const directory = temporaryDirectory('sluice-audit-')
  // Aliases let two versions of one package stand side by side.
  const aliased = sbom('image').components.map((one, index) => ({ alias: `shipped-${index}`, ...one }))
  const dependencies = Object.fromEntries(
    aliased.map(({ alias, name, version }) => [alias, `npm:${name}@${version}`]),
  )
  const locked = aliased.map(({ alias, name, version }) => [`node_modules/${alias}`, { name, version }])
  const packages = { '': { dependencies }, ...Object.fromEntries(locked) }
  writeFileSync(join(directory.path, 'package.json'), JSON.stringify({ dependencies }))
  writeFileSync(join(directory.path, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }))

  const { status } = spawnSync('npm', ['audit', '--package-lock-only'], {
    cwd: directory.path,
    stdio: 'inherit',
  })
  directory.remove()
  return status ?? 1
}

if (import.meta.main) {
  if (process.argv[2] === '--audit') process.exitCode = auditImage()
  else console.log(JSON.stringify(sbom(process.argv[2] === '--image' ? 'image' : 'package'), null, 2))
}
