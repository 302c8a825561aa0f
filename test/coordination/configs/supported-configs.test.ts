/** To regenerate the tables in docs/reference/configuration.md, run this file with `vitest run --update`. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import {
  brokerDefinition,
  type ConfigDefinition,
  groupDefinitions,
  topicDefinitions,
} from '../../../src/coordination/configs/definition.ts'
import { supportedGroupConfigs } from '../../../src/coordination/configs/group-configs.ts'
import {
  brokerSynonymsOf,
  supportedBrokerConfigs,
  supportedTopicConfigs,
} from '../../../src/coordination/configs/supported-configs.ts'
import {
  refusedConfigs,
  unsupportedDynamicProblem,
} from '../../../src/coordination/configs/unsupported-configs.ts'
import { limits } from '../../../src/runtime/limits.ts'

const ROOT = resolve(import.meta.dirname, '../../..')

/** Defaults that do not come from the config definitions. */
const COMPUTED_DEFAULTS: Record<string, string> = {
  'balancer.enable': '`true`',
  'broker.id': '',
  'controller.listener.names': '`CONTROLLER`',
  'default.replication.factor': 'The number of hosts, up to `3`',
  'flush.messages': '',
  'flush.ms': '',
  'listener.security.protocol.map': '',
  listeners: '`PLAINTEXT://127.0.0.1:9092`',
  'log.dir': '`./data`',
  'log.level': '`info`',
  'min.insync.replicas': '`2` with three or more hosts, else `1`',
  'node.id': '`1`',
  'replica.silence.timeout.ms': `\`${limits.followerSilenceMsMin}\``,
  'sasl.mechanism.inter.broker.protocol': 'the first enabled mechanism',
  'ssl.client.auth': '',
  'usage.metering.enable': '`true`',
}

const code = (text: string): string => `\`${text}\``

function defaultOf(name: string, definition: ConfigDefinition | undefined): string {
  return COMPUTED_DEFAULTS[name] ?? (definition?.default ? code(definition.default) : '')
}

function dynamicScope(name: string): string {
  const update = brokerDefinition(name)?.update ?? 'read-only'
  return update === 'read-only' || unsupportedDynamicProblem([[name, 'value']]) ? 'no' : update
}

function table(header: string[], rows: string[][]): string {
  return [header, header.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}

it('docs/reference/configuration.md is current', async () => {
  const tables: Record<string, string> = {
    refused: table(
      ['Config', 'If it were ignored'],
      [...refusedConfigs].map(([name, reason]) => [code(name), reason]),
    ),
    broker: table(
      ['Config', 'Default', 'Dynamic', 'Meaning'],
      Object.entries(supportedBrokerConfigs).map(([name, meaning]) => [
        code(name),
        defaultOf(name, brokerDefinition(name)),
        dynamicScope(name),
        meaning,
      ]),
    ),
    group: table(
      ['Config', 'Default', 'Meaning'],
      Object.entries(supportedGroupConfigs).map(([name, meaning]) => [
        code(name),
        defaultOf(name, groupDefinitions.get(name)),
        meaning,
      ]),
    ),
    topic: table(
      ['Config', 'Default', 'Broker configs', 'Meaning'],
      Object.entries(supportedTopicConfigs).map(([name, meaning]) => [
        code(name),
        defaultOf(name, topicDefinitions.get(name)),
        brokerSynonymsOf(name).map(code).join(', '),
        meaning,
      ]),
    ),
  }
  const path = join(ROOT, 'docs/reference/configuration.md')
  let page = readFileSync(path, 'utf8')
  for (const [name, content] of Object.entries(tables)) {
    const section = new RegExp(`(?<=<!-- generated: ${name} -->\n).*?(?=<!-- end -->)`, 's')
    expect(page).toMatch(section)
    page = page.replace(section, () => `\n${content}\n`)
  }
  await expect(page).toMatchFileSnapshot(path)
})

it('lists only configs that the source refers to', () => {
  const source = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !path.endsWith('supported-configs.ts'))
    .map((path) => readFileSync(join(ROOT, 'src', path), 'utf8'))
    .join('')
  const builtFromParts =
    /^(group\.(consumer|share|streams)\.(m..\.)?(heartbeat|session|delivery|partition|record)\..*|compression\.\w+\.level|ssl\.\w+\.type|local\.retention\.\w+|remote\.log\.manager\.\w+\.max\..*)$/
  const names = Object.keys({ ...supportedBrokerConfigs, ...supportedTopicConfigs })
  expect(names.filter((name) => !builtFromParts.test(name) && !source.includes(`'${name}'`))).toEqual([])
})
