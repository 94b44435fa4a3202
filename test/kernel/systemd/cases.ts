import type { KernelCase } from '../guest/result.ts';
import { CONTAINERD_CASES } from './cases/containerd.ts';
import { CRI_CASES } from './cases/cri.ts';
import { DOWNGRADE_CASES } from './cases/downgrade.ts';
import { HOST_CONTRACT_CASES } from './cases/host-contracts.ts';
import { IMAGE_CASES } from './cases/image.ts';
import { MACHINE_CASES } from './cases/machine.ts';
import { PACKAGE_CASES } from './cases/package.ts';
import { PROFILE_CASES } from './cases/profile.ts';
import { RELIEF_CASES } from './cases/relief.ts';
import { RESET_CASES } from './cases/reset.ts';
import { RUNTIME_CONTRACT_CASES } from './cases/runtime-contracts.ts';
import { SERVICE_CASES } from './cases/service.ts';
import { UPGRADE_CASES } from './cases/upgrade.ts';
import { WRITER_CASES } from './cases/writer.ts';

/** The cases under systemd. Each group runs in this order on a new machine. */
export const SYSTEMD_GROUPS: readonly (readonly KernelCase[])[] = [
  SERVICE_CASES,
  [...WRITER_CASES, ...RELIEF_CASES, ...PROFILE_CASES],
  [...CONTAINERD_CASES, ...CRI_CASES, ...IMAGE_CASES, ...RUNTIME_CONTRACT_CASES],
  [...MACHINE_CASES, ...RESET_CASES, ...PACKAGE_CASES],
  HOST_CONTRACT_CASES,
  DOWNGRADE_CASES,
  UPGRADE_CASES,
];
