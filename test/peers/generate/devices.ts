import type { Manifest } from '../case.ts';
import { type Draft, specify } from './draft.ts';

const apiVersion = 'resource.k8s.io/v1';
const DRIVER = 'gpu.example.com';
const MODELS = ['small', 'large'];

function claim(name: string, requests: readonly object[]): Manifest {
  const named = requests.map((request, index) => ({
    name: `r${index}`,
    exactly: { deviceClassName: 'gpu', ...request },
  }));
  return {
    apiVersion,
    kind: 'ResourceClaim',
    metadata: { namespace: 'a', name },
    spec: { devices: { requests: named } },
  };
}

/** Every node has some devices, one of which may be allocated, and the pending pod claims a few. */
export function deviceClaims({ dice, nodes, objects, wanted }: Draft): void {
  const selectors = [{ cel: { expression: `device.driver == "${DRIVER}"` } }];
  objects.push({ apiVersion, kind: 'DeviceClass', metadata: { name: 'gpu' }, spec: { selectors } });
  for (const { name } of nodes) {
    const devices = dice.times(1, 4, (index) => ({
      name: `gpu-${index}`,
      attributes: { model: { string: dice.one(MODELS) } },
    }));
    const pool = { name, generation: 1, resourceSliceCount: 1 };
    objects.push({
      apiVersion,
      kind: 'ResourceSlice',
      metadata: { name },
      spec: { driver: DRIVER, nodeName: name, pool, devices },
    });
    if (dice.chance(0.6)) continue;
    const results = [{ request: 'r0', driver: DRIVER, pool: name, device: 'gpu-0' }];
    objects.push({ ...claim(`taken-on-${name}`, [{}]), status: { allocation: { devices: { results } } } });
  }
  const requests = dice.times(1, 2, () => {
    const expression = `device.attributes["${DRIVER}"].model ${dice.one(['==', '!='])} "${dice.one(MODELS)}"`;
    return { count: dice.one([1, 1, 2]), ...(dice.chance(0.5) && { selectors: [{ cel: { expression } }] }) };
  });
  objects.push(claim('gpus', requests));
  specify(wanted, { resourceClaims: [{ name: 'gpus', resourceClaimName: 'gpus' }] });
}
