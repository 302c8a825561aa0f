/** CheckNode (1016): a broker checks itself and its metadata against the production checklist, for `sluice doctor`. */

import { array, bool, float64, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

/** In the order of the report. Pipelines name them in `--skip`. */
export const CHECKS = [
  'config',
  'health',
  'quorum',
  'replication',
  'min-isr',
  'durability',
  'hosts',
  'security',
  'certificates',
  'disk',
  'limits',
  'clocks',
  'backups',
  'monitoring',
  'upgrades',
  'clients',
  'dead-letters',
  'shared-address',
] as const
export type Check = (typeof CHECKS)[number]

const finding = struct({
  /** A newer broker may have checks that are not in `CHECKS`. */
  check: string(),
  /** `error`: data is exposed, or one fault can lose it or stop the cluster. Otherwise `warning`. */
  severity: string(),
  message: string(),
  remedy: string(),
})

export const checkNode = api({
  key: 1_016,
  name: 'CheckNode',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {},
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    softwareVersion: string({ default: '' }),
    wallMs: float64({ default: 0 }),
    /** About this broker's configs and machine. */
    nodeFindings: array(finding, { default: [] }),
    /** About the metadata. Brokers with equal configs return the same. */
    clusterFindings: array(finding, { default: [] }),
    /** The caller checks these, because a broker never connects to a balancer. */
    sharedAddresses: array(struct({ address: string(), usesTls: bool() }), { tag: 0, default: [] }),
  },
})

export type CheckNodeResponse = Value<typeof checkNode.response>

export interface Finding {
  readonly check: string
  readonly severity: string
  readonly message: string
  readonly remedy: string
}

/** Collects the findings of some checks. */
export class Findings {
  readonly all: Finding[] = []

  error(check: Check, message: string, remedy: string): void {
    this.all.push({ check, severity: 'error', message, remedy })
  }

  warning(check: Check, message: string, remedy: string): void {
    this.all.push({ check, severity: 'warning', message, remedy })
  }
}
