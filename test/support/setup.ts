/** Runs before each test file. */
import fc from 'fast-check'
import { afterAll } from 'vitest'
import { killLeftovers } from './processes.ts'

// Vitest ends a worker with a signal, which runs no exit handler.
afterAll(killLeftovers)

// A property test fails for the change that is tested, and not for a case that this run happened to draw.
fc.configureGlobal({ seed: Number(process.env.PROPERTY_SEED ?? 20_260) })
