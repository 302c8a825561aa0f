import { expect, it } from 'vitest'
import {
  dynamicBrokerConfigWarning,
  unsupportedDynamicProblem,
} from '../../../src/coordination/configs/unsupported-configs.ts'

it.each(['', 'listener.name.client.'])(
  'stores %ssasl.kerberos.* with a warning, unlike other SASL configs',
  (prefix) => {
    const name = `${prefix}sasl.kerberos.min.time.before.relogin`
    expect(unsupportedDynamicProblem([[name, '58000']])).toBeUndefined()
    expect(dynamicBrokerConfigWarning(name, '58000')).toContain('has no effect')
    expect(unsupportedDynamicProblem([[`${prefix}sasl.enabled.mechanisms`, 'PLAIN']])).toBeDefined()
  },
)
