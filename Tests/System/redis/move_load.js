// node-redis, as people use it, until SIGTERM: move_load.js HOST:PORT... TAG; see move_load.py.
'use strict';
const { createCluster } = require('redis');
const { version } = require('redis/package.json');

const nodes = process.argv.slice(2, -1);
const tag = `{${process.argv.at(-1)}}`;
const errors = {};
let ends = false;
let answered = 0, wrong = 0, count = 0, failed = 0, longest = 0;
process.on('SIGTERM', () => { ends = true; });

async function main() {
  const client = createCluster({ rootNodes: nodes.map((node) => ({ url: `redis://${node}` })) });
  client.on('error', () => {}); // What it could not do its requests say, too.
  await client.connect();

  // The answer, or undefined after an error, which is counted.
  async function ask(name, ...values) {
    const begin = performance.now();
    let answer;
    try {
      answer = await client[name](...values);
      answered += 1;
    } catch (error) {
      const words = `${error.name}: ${error.message}`;
      errors[words] = (errors[words] ?? 0) + 1;
    }
    longest = Math.max(longest, performance.now() - begin);
    return answer;
  }

  for (let number = 1; !ends; number += 1) {
    if (await ask('incr', `${tag}:count`) === undefined) failed += 1;
    else count += 1;
    const written = await ask('set', `${tag}:value`, String(number));
    const read = await ask('get', `${tag}:value`);
    if (written === 'OK' && read !== undefined && read !== String(number)) wrong += 1;
    await new Promise((resolve) => { setTimeout(resolve, 5); });
  }
  const total = Number(await ask('get', `${tag}:count`));
  if (!(total >= count && total <= count + failed)) wrong += 1;
  console.log(JSON.stringify({
    library: `node-redis ${version}`, answered, longestMs: Math.round(longest * 10) / 10,
    errors, wrong,
  }));
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
