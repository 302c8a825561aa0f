import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { expect, it, onTestFinished } from 'vitest'
import { bundledPackages, IMAGE_PACKAGES, sbom } from '../../tools/sbom.ts'
import { tryExecute } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

it('lists the installed and the bundled packages in the SBOM, and no development tool', () => {
  const { components } = sbom()
  const kindOf = (name) => {
    const component = components.find((one) => one.name === name)
    return component && (component.properties ? 'bundled' : component.scope)
  }
  const names = ['pino', 'snappy', 'yaml', 'react', 'vitest', 'kafkajs']
  expect(names.map(kindOf)).toEqual(['required', 'optional', 'bundled', 'bundled', undefined, undefined])
})

it.each(['package', 'image'])(
  'reaches every component of the %s from the root, and names licences by id',
  (target) => {
    const { metadata, components, dependencies } = sbom(target)
    const graph = new Map(dependencies.map(({ ref, dependsOn }) => [ref, dependsOn]))
    const reached = new Set(graph.get(metadata.component['bom-ref']))
    for (const ref of reached) for (const next of graph.get(ref)) reached.add(next)
    expect([...reached].sort()).toEqual(components.map(({ purl }) => purl))

    const pino = components.find(({ name }) => name === 'pino')
    expect(pino.licenses).toEqual([{ license: { id: 'MIT' } }])
    expect(graph.get(pino.purl)).toContainEqual(expect.stringContaining('sonic-boom'))
    expect(components.some(({ name }) => name === '@aws-sdk/core')).toBe(target === 'image')
  },
)

it('knows the packages that the Dockerfile adds', () => {
  const dockerfile = readFileSync(join(import.meta.dirname, '../../Dockerfile'), 'utf8')
  expect(dockerfile.match(/(?<=sdk=)@\S+/g)).toEqual(IMAGE_PACKAGES)
  expect(dockerfile.match(/npm (pkg set|install)/g)).toHaveLength(1)
})

it.each([
  ['>=99', 0],
  ['*', 1],
])('audits the bundled versions: an advisory for %s exits with %i', async (vulnerable, exitCode) => {
  const { version } = bundledPackages().find(({ name }) => name === 'yaml')
  let audited = null
  const registry = createServer(async (request, response) => {
    const body = await buffer(request)
    if (request.method === 'POST') audited = JSON.parse(String(gunzipSync(body)))
    const advisory = { id: 1, title: 'An example', severity: 'high', vulnerable_versions: vulnerable }
    const packument = { name: 'yaml', versions: { [version]: { name: 'yaml', version } } }
    response.end(JSON.stringify(request.method === 'POST' ? { yaml: [advisory] } : packument))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void registry.close())
  await once(registry, 'listening')

  const { code, output } = await tryExecute(
    [process.execPath, join(import.meta.dirname, '../../tools/sbom.ts'), '--audit'],
    {
      env: {
        ...process.env,
        npm_config_registry: `http://127.0.0.1:${registry.address().port}`,
        npm_config_noproxy: '127.0.0.1',
        npm_config_cache: testDirectory(),
      },
    },
  )
  expect(code, output).toBe(exitCode)
  expect(output.includes('An example')).toBe(exitCode === 1)
  expect(audited.yaml).toEqual([version])
  expect(Object.keys(audited).sort()).toEqual(
    [...new Set(sbom('image').components.map(({ name }) => name))].sort(),
  )
})
