/** `sluice/testing`: a real cluster inside a test, with fault injection and control of time. */

export type {
  InitialRecord,
  Latency,
  SettingValue,
  TestClusterOptions,
  TopicOptions,
} from './cluster-options.ts'
export type { Duration } from './duration.ts'
export type { ApiName } from './faults/error-responses.ts'
export type { DelayFault, FailFault, Fault, FaultCode } from './faults/fault-rules.ts'
export type {
  AclOperation,
  AclOptions,
  ClientOptions,
  PasswordMechanism,
  SecurityOptions,
} from './security/security-options.ts'
export { type StartedCluster, type StartOptions, startCluster } from './start-cluster.ts'
export { type SimulatedCluster, startSimulation } from './start-simulation.ts'
export type { AdvanceOptions, TestCluster } from './test-cluster.ts'
