"""moto_server with what moto 5.2.1 lacks to create and delete our stack."""
import json
import sys

from moto.cloudformation import parsing
from moto.cloudformation.models import Stack
from moto.cloudformation.parsing import ResourceMap
from moto.cloudformation.responses import CloudFormationResponse
from moto.core.responses import ActionResult
from moto.kms.models import KmsBackend
from moto.route53.models import FakeZone, route53_backends
from moto.server import main

plain_clean_json = parsing.clean_json
plain_delete = ResourceMap.delete
plain_create_key = KmsBackend.create_key
plain_parameters = Stack.parameter_list.fget


def clean_json(value, resources):
    """CloudFormation omits a list item that is AWS::NoValue, and EC2 takes the root volume's size from the image."""
    result = plain_clean_json(value, resources)
    if isinstance(result, dict) and result.get("DeviceName") == "/dev/xvda" and "Ebs" in result:
        result["Ebs"].setdefault("VolumeSize", 8)
    if isinstance(result, dict) and result.get("Type") == "AWS::AutoScaling::AutoScalingGroup":
        tag_with_stack(result["Properties"], resources)
    if not isinstance(value, list):
        return result
    return [item for text, item in zip(value, result) if item is not None or "AWS::NoValue" not in json.dumps(text)]


def tag_with_stack(group, resources):
    """CloudFormation tags a group with the name of its stack."""
    name = {"Key": "aws:cloudformation:stack-name", "Value": resources["AWS::StackName"], "PropagateAtLaunch": True}
    group["Tags"] = [*group.get("Tags", []), name]


def parameters(stack):
    """CloudFormation lists the name of an SSM parameter as its value, and not what it resolves to."""
    resources = stack.resource_map
    default = resources._template.get("Parameters", {}).get("ImageId", {}).get("Default")
    name = resources.input_parameters.get("ImageId") or default
    return [{**p, "ParameterValue": name} if p["ParameterKey"] == "ImageId" else p for p in plain_parameters(stack)]


def delete_resources(resources):
    for resource in resources._resource_json_map.values():
        if resource.get("DeletionPolicy") == "RetainExceptOnCreate":
            resource["DeletionPolicy"] = "Retain"
    created = dict(resources._parsed_resources)
    plain_delete(resources)
    resources._parsed_resources.update(created)  # or DescribeStackResources creates them again


def create_key(backend, policy, *args, **options):
    """A stack passes its policy as a dictionary, which DescribeKey cannot read, and tags with other fields."""
    if options.get("tags"):
        options["tags"] = [{"TagKey": t["Key"], "TagValue": t["Value"]} if "Key" in t else t for t in options["tags"]]
    return plain_create_key(backend, json.dumps(policy) if isinstance(policy, dict) else policy, *args, **options)


def create_private_zone(_cls, _name, resource, account_id, _region, **_options):
    vpc = resource["Properties"]["VPCs"][0]
    return route53_backends[account_id]["aws"].create_hosted_zone(
        resource["Properties"]["Name"] + ".", private_zone=True, vpcid=vpc["VPCId"], vpcregion=vpc["VPCRegion"])


FakeZone.create_from_cloudformation_json = classmethod(create_private_zone)
parsing.clean_json = clean_json
Stack.parameter_list = property(parameters)
ResourceMap.delete = delete_resources
KmsBackend.create_key = create_key
CloudFormationResponse.update_termination_protection = lambda request: ActionResult({})
main(sys.argv[1:])
