/** The audit log's rate limits, and which requests count as changes. */

import { expect, it } from 'vitest'
import { changeAudit } from '../../../src/broker/requests/change-audit.ts'
import { AuditLog } from '../../../src/broker/security/audit-log.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { TestClock } from '../../storage/support/world.ts'
import { metricLines } from '../support/metric-values.ts'

function open() {
  const clock = new TestClock()
  const metrics = new MetricsRegistry()
  const lines = []
  const write = (_message, fields) => lines.push(fields)
  return { clock, metrics, lines, audit: new AuditLog(clock, { info: write, warn: write }, metrics) }
}

const failedLogin = (user) => ({
  listener: 'L',
  address: '192.0.2.1',
  mechanism: 'PLAIN',
  user,
  reason: 'wrong password',
})

it('limits each kind of event separately, and reports how many it left out', () => {
  const { clock, metrics, lines, audit } = open()
  for (let count = 0; count < limits.auditEventsPerWindowMax + 7; count++) audit.loginFailed(failedLogin('u'))
  audit.changed({
    principal: 'User:a',
    address: '192.0.2.1',
    api: 'DeleteTopics',
    resources: 'topic t',
    result: 'NONE',
  })
  expect(lines).toHaveLength(limits.auditEventsPerWindowMax + 1)
  clock.advance(limits.auditWindowMs)
  audit.loginFailed(failedLogin(null))
  expect(lines.at(-1)).toMatchObject({ audit: 'authentication', suppressed: 7 })
  expect(metricLines(metrics)).toContain(`failed_authentication_total ${limits.auditEventsPerWindowMax + 8}`)
})

it('shortens names and escapes their control characters', () => {
  const { lines, audit } = open()
  audit.loginFailed(failedLogin(`a\n\u001b[2J${'x'.repeat(100_000)}`))
  expect(lines[0].user).toMatch(/^a\\u\{a\}\\u\{1b\}\[2Jx{900,1000}…$/)
})

it.each([
  ['a change', false, [0, 29], 1],
  ['a change with an unknown outcome', false, [7], 1],
  ['a refused change', false, [29], 0],
  ['a validation', true, [0], 0],
])('records %s only if it may have had an effect, and without values', (_, validateOnly, codes, times) => {
  const { lines, audit } = open()
  const resources = [
    { resourceType: 4, resourceName: '1', configs: [{ name: 'ssl.key.password', value: 'hunter2' }] },
  ]
  const context = {
    api: incrementalAlterConfigs,
    request: { resources, validateOnly },
    principal: 'User:a',
    clientAddress: '::1',
  }
  changeAudit(audit).onResponse({ responses: codes.map((errorCode) => ({ errorCode })) }, context)
  expect(lines.map((line) => line.resources)).toEqual(Array(times).fill('broker 1 (ssl.key.password)'))
})
