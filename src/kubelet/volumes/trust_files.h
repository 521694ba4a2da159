#pragma once

#include "volumes/volume.h"

// What a projected volume has of certificates: those of CAs that the cluster knows, and the pod's own.
namespace mk::kubelet {

// A file that says who the pod is: for the one user that all its containers run as, if there is one.
PayloadFile credential_file(corev1::Pod pod, std::string content, unsigned mode);

SetUp add_trust_bundle(PodSite& site, Payload& payload, corev1::Pod pod,
                       corev1::ClusterTrustBundleProjection source, unsigned mode);

// Asks the signer for a certificate, and for the next one in time.
rt::Task<SetUp> add_pod_certificate(PodSite& site, PodCertificate& certificate, Payload& payload,
                                    api::Object pod, corev1::PodCertificateProjection source, unsigned mode);

}  // namespace mk::kubelet
