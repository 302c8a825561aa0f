// biome-ignore-all lint/suspicious/noTemplateCurlyInString: config providers use this syntax
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { accepted, formatted, refusal, sourcesOf } from './support.ts'

describe('properties files', () => {
  const clean = 'log.dirs=/srv/bücher,\\\n  /srv/b\n# Région\nbroker.rack=Malmö\n'
  const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

  it.each<[string, string | Buffer]>([
    ['UTF-8', clean],
    ['UTF-8 with a BOM', `\ufeff${clean}`],
    ['UTF-16LE', utf16(`\ufeff${clean}`)],
    ['UTF-16BE', utf16(`\ufeff${clean}`).swap16()],
    ['CRLF', clean.replaceAll('\n', '\r\n')],
    ['CR', clean.replaceAll('\n', '\r')],
    ['CRLF converted twice', clean.replaceAll('\n', '\r\r\n')],
    ['stray and invisible blanks', `\u200b ${clean.replaceAll('=', '\u00a0= ').trimEnd()} \t\u200b\n\n`],
    ['a DOS end-of-file mark', `${clean.trimEnd()}\x1a`],
    ['a backslash at the end of the file', `${clean.trimEnd()}\\`],
  ])('reads %s', (_form, properties) => {
    expect(accepted({ properties })).toMatchObject({
      config: { logDirectories: ['/srv/bücher', '/srv/b'], rack: 'Malmö' },
      warnings: [],
    })
  })

  it.each<[string, string | Buffer]>([
    ['line 1 is neither UTF-8', Buffer.from(new Uint32Array([0xfeff, 97, 61, 49]).buffer)],
    ['line 1 is neither UTF-8', utf16('node.id=2')],
    ['line 1 is neither UTF-8', utf16(clean).swap16()],
    ['line 3 is neither UTF-8', Buffer.from('node.id=2\r\n\r\n# Région\r\n', 'latin1')],
    ['line 5 is neither UTF-8', Buffer.concat([Buffer.from(clean), utf16('node.id=2')])],
    ['continues in another encoding', Buffer.concat([utf16(`\ufeff${clean}`), Buffer.from('node.id=2\n')])],
    ['line 1 has blanks after its final backslash', clean.replace('\\', '\\ ')],
    ['quotes would become part of the path', 'log.dirs="/srv/a"'],
    ['the comment would become part of the path', 'metadata.log.dir=/srv/a # fast disk'],
    ['shell syntax is not expanded', 'log.dirs=~/kafka'],
    ['Log.Dirs is unknown; write log.dirs', 'Log.Dirs=/srv/a'],
    ['KAFKA_LOG_DIRS is unknown; write log.dirs', 'KAFKA_LOG_DIRS=/srv/a'],
    ['(set by server.properties:2)', '\nnum.partitions=many'],
  ])('names the cause: %s', (cause, properties) => {
    expect(refusal({ properties })).toContain(cause)
  })

  it('warns about an empty file', () => {
    expect(accepted({ properties: '' }).warnings).toEqual(['file server.properties contains no properties'])
  })

  it('keeps an oddly named directory that holds data', () => {
    expect(accepted({ properties: 'log.dirs=~/a', files: formatted('~/a') }).config.logDirectories).toEqual([
      '~/a',
    ])
  })
})

describe('environment variables', () => {
  it('reads SLUICE_CONFIG, SLUICE_DATA_DIR and SLUICE_LOG_LEVEL', () => {
    const environment = { SLUICE_CONFIG: '/etc/a', SLUICE_DATA_DIR: 'mine', SLUICE_LOG_LEVEL: 'warn' }
    const { config } = accepted({ environment, files: { '/etc/a': 'node.id=5' } })
    expect([config.nodeId, config.logDirectories, config.statics.get('log.level')]).toEqual([
      5,
      ['mine'],
      'warn',
    ])
    expect(refusal({ environment })).toBe('cannot read /etc/a: no such file')
    expect(accepted({ environment, properties: 'node.id=6' }).config.nodeId).toBe(6)
  })

  it("reads Bitnami's names and skips variables that are not configs", () => {
    const environment = {
      KAFKA_CFG_NODE_ID: '0',
      KAFKA_KRAFT_CLUSTER_ID: 'given-id',
      KAFKA_INITIAL_CONTROLLERS: '0@a:9093:BwcHBwcHBwcHBwcHBwcHBw,1@b:9093',
      KAFKA_ENABLE_KRAFT: 'yes',
      KAFKA_JMX_PORT: '9101',
      KAFKA_SERVICE_HOST: 'kafka',
    }
    const voters = [
      { id: 0, host: 'a', port: 9093 },
      { id: 1, host: 'b', port: 9093 },
    ]
    expect(accepted({ environment })).toMatchObject({
      config: { nodeId: 0, clusterId: 'given-id', quorum: { voters } },
      warnings: [],
    })
  })

  it('applies CLUSTER_ID unless the data was formatted without it', () => {
    const setup = {
      properties: 'controller.quorum.voters=1@a:1,2@b:1',
      environment: { CLUSTER_ID: 'given-id' },
    }
    const { clusterId, quorum } = accepted(setup).config
    expect(clusterId).toBe('given-id')
    expect(accepted({ ...setup, files: formatted('./data', 'other-cluster') }).config.clusterId).toBe(
      'given-id',
    )
    expect(accepted({ ...setup, files: formatted('./data', quorum.clusterId ?? '') })).toMatchObject({
      config: { clusterId: quorum.clusterId },
      warnings: [expect.stringContaining('set CLUSTER_ID to it')],
    })
  })
})

describe('config providers', () => {
  const withProviders = (lines: string) => ({
    properties: `config.providers=env,file,dir,vault
      config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
      config.providers.env.param.allowlist.pattern=APP_.*
      config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
      config.providers.file.param.allowed.paths=/conf
      config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
      config.providers.vault.class=com.example.Vault
      ${lines}`,
    environment: { APP_DATA: '/srv', OTHER: 'x' },
    files: { '/conf/node': 'id=4', '/conf/rack': 'west\n' },
  })

  it('resolves placeholders', () => {
    const setup = withProviders(
      'log.dirs=${env:APP_DATA}/a,${env:APP_DATA}/b\nnode.id=${file:/conf/node:id}\nbroker.rack=${dir:/conf:rack}',
    )
    expect(accepted(setup)).toMatchObject({
      config: { logDirectories: ['/srv/a', '/srv/b'], nodeId: 4, rack: 'west' },
      warnings: [],
    })
  })

  it.each([
    ['${env:APP_UNSET}', 'APP_UNSET is not set'],
    ['${env:OTHER}', 'allowlist.pattern'],
    ['${file:/conf/node:dir}', 'has no key dir'],
    ['${file:/conf/missing:dir}', 'does not exist'],
    ['${file:/config/node:id}', 'allowed.paths'],
    ['${file:/conf/../node:id}', 'allowed.paths'],
    ['${vault:a:b}', 'class must be'],
    ['${undeclared:a}', 'does not list "undeclared"'],
  ])('refuses %s', (placeholder, cause) => {
    expect(refusal(withProviders(`log.dirs=${placeholder}`))).toContain(cause)
  })
})

it('merges several files in order, and reads units in them', () => {
  const files = {
    a: 'authorizer.class.name=StandardAuthorizer\nlog.retention.ms=1d',
    b: 'log.retention.ms=2s',
  }
  const load = (...names) => loadConfig({ ...sourcesOf({ files }), files: names })
  expect(Object.fromEntries(load('a', 'b').config.statics)).toMatchObject({
    'authorizer.class.name': 'StandardAuthorizer',
    'log.retention.ms': '2000',
  })
  expect(load('gone', 'b').problems).toEqual(['cannot read gone: no such file'])
  expect(refusal({ properties: 'log.segment.bytes=1gig' })).toMatch(/KiB, MiB.*server.properties:1/)
})

it("does not take the services' addresses in the Compose file for configs", () => {
  const { environment } = parse(readFileSync('docker-compose.yml', 'utf8'), { merge: true }).services[
    'sluice-1'
  ]
  expect(environment).toMatchObject({
    SLUICE_REGISTRY: 'http://registry:8081',
    SLUICE_CONNECT: 'http://connect:8083',
    SLUICE_SQL: 'http://sql:8088',
  })
  expect(accepted({ environment }).warnings).toEqual([])
})
