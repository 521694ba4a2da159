"""Sends the same requests to kube-apiserver and to mk and compares the responses. See README.md."""
