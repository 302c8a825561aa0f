/** Prints the transcripts of `scenarios.ts` for the broker on the given local port. */
import { scenarios, transcriptOf } from './scenarios.ts'

const transcripts: Record<string, string[]> = {}
for (const [name, scenario] of Object.entries(scenarios))
  transcripts[name] = await transcriptOf(scenario, Number(process.argv[2]))
console.log(JSON.stringify(transcripts, null, 2))
