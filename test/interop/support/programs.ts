/** Builds the programs of this directory outside the checkout, and returns the commands that run them. */
import { cpSync, existsSync, mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { executeSync } from '../../support/processes.ts'
import { fetchProfile } from './maven.ts'

const HERE = import.meta.dirname
const CACHE = join(tmpdir(), 'sluice-interop')

function run(cwd: string, command: string, ...args: string[]): void {
  mkdirSync(cwd, { recursive: true })
  executeSync([command, ...args], { cwd, stdio: 'inherit' })
}

/** `profile` names the libraries in pom.xml. */
export function java(name: string, profile = name): string[] {
  const directory = join(CACHE, profile)
  const classPath = `${directory}:${fetchProfile(profile, join(directory, 'libs'))}`
  run(directory, 'javac', '-cp', classPath, '-d', '.', join(HERE, `java/${name}.java`))
  return ['java', '-XX:TieredStopAtLevel=1', '-cp', classPath, name]
}

export function librdkafka(script = 'librdkafka.py'): string[] {
  const directory = join(CACHE, 'python')
  // In the checkout, `.python-version` selects the interpreter that will run the script.
  if (!existsSync(join(directory, 'confluent_kafka')))
    run(HERE, 'python3', '-m', 'pip', 'install', '-q', '--target', directory, 'confluent-kafka')
  return ['env', `PYTHONPATH=${directory}`, 'python3', join(HERE, script)]
}

function go(module: string, program: string): string[] {
  const directory = join(CACHE, module)
  cpSync(join(HERE, module), directory, { recursive: true })
  run(directory, 'go', 'build', '-mod=mod', '-o', 'client', program)
  return [join(directory, 'client')]
}

export function franzGo(program = '.'): string[] {
  return go('franz-go', program)
}

export function sarama(): string[] {
  return go('sarama', '.')
}

export function kafka20Clients(): string[] {
  return go('kafka-2-0', '.')
}
