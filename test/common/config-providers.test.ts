/** The config providers, as the broker and Connect use them on real files. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: These are placeholders.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { resolvePlaceholders } from '../../src/broker/config/sources/config-providers.ts'
import { isPlaceholder } from '../../src/common/config/config-providers.ts'
import { readHostFile, realHostPath } from '../../src/runtime/node/files/host-files.ts'
import { ServiceConfig } from '../../src/services/common/config.ts'
import { ConfigProviders } from '../../src/services/connect/config/providers.ts'

const root = mkdtempSync(join(tmpdir(), 'providers-'))
const allowed = join(root, 'conf')
mkdirSync(allowed)
mkdirSync(`${allowed}-other`)
writeFileSync(join(allowed, 'db'), 'user=old\nuser=ada\na\\:b=colon\nnested=${file:x:y}$&')
writeFileSync(join(allowed, 'c:d'), 'user=bob')
writeFileSync(join(`${allowed}-other`, 'db'), 'user=eve')
symlinkSync(join(allowed, 'db'), join(allowed, 'inside'))
symlinkSync(`${allowed}-other`, join(allowed, 'outside'))
symlinkSync(join(root, 'absent'), join(allowed, 'dangling'))
symlinkSync(allowed, join(root, 'alias'))
process.env.PROVIDERS_TEST_USER = 'ada'
afterAll(() => {
  delete process.env.PROVIDERS_TEST_USER
  rmSync(root, { recursive: true })
})

const configsWith = (own) =>
  Object.entries({
    'config.providers': 'env,file,dir',
    'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    'config.providers.env.param.allowlist.pattern': 'PROVIDERS_TEST_.*|constructor',
    'config.providers.file.class': 'FileConfigProvider',
    'config.providers.file.param.allowed.paths': `/nowhere, ${root}/alias/`,
    'config.providers.dir.class': 'DirectoryConfigProvider',
    'config.providers.dir.param.allowed.paths': allowed,
    ...own,
  })

async function inBroker(text, own = {}) {
  const entries = configsWith({ 'broker.rack': text, ...own }).map(([name, value]) => [name, { name, value }])
  const sources = { environment: process.env, readFile: readHostFile, realPath: realHostPath }
  const problems = []
  const resolved = resolvePlaceholders(new Map(entries), sources, problems)
  if (problems.length > 0) throw new Error(problems.join())
  return resolved.get('broker.rack').value
}

async function inConnect(text, own = {}, directories = []) {
  const providers = new ConfigProviders(new ServiceConfig(configsWith(own)), { directories, ownFiles: [] })
  return (await providers.resolve({ text })).properties.text
}

describe.each([
  ['the broker', inBroker],
  ['Connect', inConnect],
])('%s', (_, resolve) => {
  const inAllowed = (text) => resolve(text.replaceAll('@', allowed))

  it.each([
    ['a-${env:PROVIDERS_TEST_USER}-${env:ignored:PROVIDERS_TEST_USER}', 'a-ada-ada'],
    ['${file:@/db:user}', 'ada'],
    ['${file:@/inside:user}', 'ada'],
    ['${file:@/../conf/db:user}', 'ada'],
    ['${file:@/db:a:b}', 'colon'],
    ['${file:@/c:d:user}', 'bob'],
    ['${dir:@:c:d}', 'user=bob'],
    ['${file:@/db:nested}', '${file:x:y}$&'],
    ['${topic}.${file:@/db:user}', '${topic}.ada'],
  ])('resolves %s', async (text, value) => expect(await inAllowed(text)).toBe(value))

  it.each([
    ['${file:@/outside/db:user}', 'allowed.paths'],
    ['${file:@/outside/absent:user}', 'allowed.paths'],
    ['${file:@-other/db:user}', 'allowed.paths'],
    ['${dir:@:../conf-other/db}', 'allowed.paths'],
    ['${dir:@:dangling}', 'link to a missing file'],
    ['${file:@/db:absent}', 'has no key absent'],
    ['${file:@/absent:a:b}', 'absent does not exist'],
    ['${env:PATH}', 'allowlist.pattern'],
    ['${env:X_PROVIDERS_TEST_USER}', 'allowlist.pattern'],
    ['${env:constructor}', 'is not set'],
  ])('refuses %s', (text, reason) => expect(inAllowed(text)).rejects.toThrow(reason))

  it("takes an allowlist in RE2's or JavaScript's syntax, and refuses one in neither", async () => {
    const resolveWith = (pattern) =>
      resolve('${env:PROVIDERS_TEST_USER}', { 'config.providers.env.param.allowlist.pattern': pattern })
    expect(await resolveWith('(?i)providers_[[:alpha:]_]+')).toBe('ada')
    expect(await resolveWith('(?!AWS).*')).toBe('ada')
    await expect(resolveWith('(?!AWS)PROVIDERS')).rejects.toThrow('allowlist.pattern')
    await expect(resolveWith('A)|(.*')).rejects.toThrow('Invalid regular expression')
    await expect(resolveWith('')).rejects.toThrow('allowlist.pattern')
  })
})

it('lets the broker read any file by default, and a worker only its allowed directories', async () => {
  const text = `\${file:${allowed}-other/db:user}`
  const own = { 'config.providers.file.param.allowed.paths': '' }
  expect(await inBroker(text, own)).toBe('eve')
  expect(await inConnect(text, own, ['/'])).toBe('eve')
  await expect(inConnect(text, own, [])).rejects.toThrow('allowed.paths (none)')
})

it('refuses an unknown class when a worker starts, and leaves the placeholder of an unlisted provider', async () => {
  await expect(inConnect('', { 'config.providers.dir.class': 'Vault' })).rejects.toThrow(
    "config.providers.dir: the provider's class must be",
  )
  expect(await inConnect('${vault:a:b}')).toBe('${vault:a:b}')
})

it('counts a text as a placeholder only if it has nothing else', () => {
  expect(['${a:b}${c:d:e}', 'x${a:b}', '${a}', ''].map(isPlaceholder)).toEqual([true, false, false, false])
})

it("keeps Connect's providers from keys, log directories and the worker's own files", async () => {
  mkdirSync(join(allowed, 'logs'))
  for (const name of ['logs/meta.properties', 'client.key']) writeFileSync(join(allowed, name), 'user=ada')
  const resolveWith = (text, paths) =>
    new ConfigProviders(
      new ServiceConfig(configsWith({ 'config.providers.file.param.allowed.paths': paths })),
      {
        directories: [root],
        ownFiles: [join(root, 'alias/db')],
      },
    ).resolve({ text: `\${file:${allowed}/${text}:user}` })

  await expect(resolveWith('logs/meta.properties', allowed)).rejects.toThrow('log directory')
  await expect(resolveWith('inside', allowed)).rejects.toThrow("the worker's own files")
  await expect(resolveWith('client.key', '')).rejects.toThrow('a key')
  expect((await resolveWith('client.key', allowed)).secrets).toEqual(['ada'])
})
