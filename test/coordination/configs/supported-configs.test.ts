import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { configResourceType, documentationOf } from '../../../src/coordination/configs/definition.ts'
import {
  brokerEntriesBySubject,
  supportedTopicConfigs,
} from '../../../src/coordination/configs/supported-configs.ts'

const ROOT = resolve(import.meta.dirname, '../../..')

it('has the text of a config only for its own kind of resource', () => {
  expect(documentationOf(configResourceType.broker, 'num.partitions')).toMatch(/partition/i)
  expect(documentationOf(configResourceType.clientMetrics, 'num.partitions')).toBeNull()
})

it('lists only configs that the source refers to', () => {
  const source = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !path.startsWith('coordination/configs/entries/'))
    .map((path) => readFileSync(join(ROOT, 'src', path), 'utf8'))
    .join('')
  const builtFromParts =
    /^(group\.(consumer|share|streams)\.(m..\.)?(heartbeat|session|delivery|partition|record|initial|num|standby)\..*|confluent\..*|sasl\.oauthbearer\.client\.credentials\..*|compression\.\w+\.level|ssl\.\w+\.type|local\.retention\.\w+|remote\.log\.manager\.\w+\.max\..*)$/
  const names = [
    ...Object.values(brokerEntriesBySubject).flatMap(Object.keys),
    ...supportedTopicConfigs.keys(),
  ]
  expect(names.filter((name) => !builtFromParts.test(name) && !source.includes(`'${name}'`))).toEqual([])
})
