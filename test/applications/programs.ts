/** The two families of generated programs: consumers, whose every record is compared with Kafka's, and services, whose faults are counted. */
import { generate } from './generate.ts'
import { type Difference, judge } from './judge.ts'
import type { Client, Outcome, Program } from './program.ts'
import { judgeService } from './services/judge.ts'
import { generateService, type Service, type ServiceOutcome } from './services/service.ts'

export type AnyProgram = Program | Service
export type AnyOutcome = Outcome | ServiceOutcome
/** The first part of a program's name. */
export type Kind = Client | 'service'

export const SEED_COUNTS: Record<Kind, number> = { kafkajs: 200, librdkafka: 30, java: 30, service: 40 }

export function isService(program: AnyProgram): program is Service {
  return !('client' in program)
}

export function kindOf(program: AnyProgram): Kind {
  return isService(program) ? 'service' : program.client
}

export function generateAny(kind: Kind, seed: number): AnyProgram {
  return kind === 'service' ? generateService(seed) : generate(kind, seed)
}

export function judgeAny(program: AnyProgram, kafka: AnyOutcome, sluice: AnyOutcome): Difference[] {
  return isService(program) ? judgeService(program, kafka, sluice) : judge(program, kafka, sluice)
}
