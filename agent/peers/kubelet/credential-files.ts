// Where the credentials for the kubelet are. The agent asks this at every start, without loading the client.

import { HOST_PATHS, type InputTree } from '#agent/observe/files/input-file.ts';
import type { KubeletAccess } from '#config/nodeqos/settings.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../https.ts';

/** The default credential files. */
export interface KubeletCredentialFiles {
  readonly tree: InputTree;
  /** The service account of the pod that nodeqos runs in, if it runs in one. */
  readonly serviceAccountToken: string;
  readonly serviceAccountCa: string;
  /** The local kubelet's self-signed certificate (kubelet --cert-dir). */
  readonly ownCertificate: string;
}

/** The default credential files of a node. `hostPathOf` maps a path on the node to a path on this machine. */
export function kubeletCredentialFiles(hostPathOf: (path: string) => string): KubeletCredentialFiles {
  return {
    tree: HOST_PATHS,
    serviceAccountToken: hostPathOf(`${SERVICE_ACCOUNT_FOLDER}/token`),
    serviceAccountCa: hostPathOf(`${SERVICE_ACCOUNT_FOLDER}/ca.crt`),
    ownCertificate: hostPathOf('/var/lib/kubelet/pki/kubelet.crt'),
  };
}

/** The files of this machine. */
export const HOST_FILES: KubeletCredentialFiles = kubeletCredentialFiles((path) => path);

/** Whether there are any credentials to present; only the kubelet can judge whether they are valid. */
export function hasKubeletCredentials(
  access: KubeletAccess,
  { tree, serviceAccountToken } = HOST_FILES,
): boolean {
  const isNamed = access.tokenFile !== undefined || access.clientCertificateFile !== undefined;
  return isNamed || tree.readFile(serviceAccountToken).kind !== 'missing';
}
